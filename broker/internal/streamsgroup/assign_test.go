package streamsgroup

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// drawInput draws members with arbitrary earlier targets and offsets, also of tasks that no longer exist.
func drawInput(t *rapid.T) assignorInput {
	in := assignorInput{
		tasks: rapid.SliceOfN(rapid.Int32Range(1, 9), 1, 4).Draw(t, "tasks"), standbys: rapid.IntRange(0, 3).Draw(t, "n"),
	}
	in.stateful = rapid.SliceOfN(rapid.Bool(), len(in.tasks), len(in.tasks)).Draw(t, "stateful")
	anyTask := rapid.Custom(func(t *rapid.T) task {
		return task{rapid.Int32Range(0, 4).Draw(t, "subtopology"), rapid.Int32Range(0, 9).Draw(t, "partition")}
	})
	for _, p := range rapid.SliceOfN(rapid.IntRange(0, 4), 1, 9).Draw(t, "processes") {
		m := assignorMember{process: fmt.Sprint(p)}
		for _, x := range rapid.SliceOfN(anyTask, 0, 8).Draw(t, "previous") {
			m.previous = newReplicaSet(append(m.previous, replica{x, rapid.Bool().Draw(t, "standby")}))
		}
		for i, x := range rapid.SliceOfN(anyTask, 0, 3).Draw(t, "state") {
			m.offsets = append(m.offsets, taskOffset{x, int64(i)})
		}
		in.members = append(in.members, m)
	}
	return in
}

// reassign runs the assignor, and makes its result the members' previous targets.
func reassign(in *assignorInput) []replicaSet {
	targets := assign(*in)
	for i := range targets {
		in.members[i].previous = targets[i]
	}
	return targets
}

func activeOf(s replicaSet) replicaSet {
	return slices.DeleteFunc(slices.Clone(s), func(r replica) bool { return r.standby })
}

func TestAssignmentsAreCompleteEvenAndStable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawRacks(t, drawInput(t))
		targets := reassign(&in)
		hosts, owners, processes := map[task][]string{}, map[task]int{}, map[string]bool{}
		var counts []int
		for i, target := range targets {
			processes[in.members[i].process], counts = true, append(counts, len(activeOf(target)))
			for _, r := range target {
				require.NotContains(t, hosts[r.task], in.members[i].process, "a process has %v twice", r.task)
				hosts[r.task] = append(hosts[r.task], in.members[i].process)
			}
			for _, r := range activeOf(target) {
				owners[r.task]++
			}
		}
		total := 0
		for s, n := range in.tasks {
			for p := range n {
				want := 1
				if in.stateful[s] {
					want = min(1+in.standbys, len(processes))
				}
				require.Len(t, hosts[task{int32(s), p}], want)
				require.Equal(t, 1, owners[task{int32(s), p}])
				total++
			}
		}
		require.Len(t, hosts, total)
		require.LessOrEqual(t, slices.Max(counts)-slices.Min(counts), 1)
		for i, target := range targets {
			for _, r := range target[len(activeOf(target)):] {
				for k, m := range in.members {
					if m.process == in.members[i].process || !slices.Contains(hosts[r.task], m.process) {
						require.Less(t, len(target), len(targets[k])+2, "standby %v could move to member %d", r.task, k)
					}
				}
			}
		}
		require.Equal(t, targets, assign(in), "assigning again")
	})
}

func TestSingleThreadedProcessesMoveTheFewestActiveTasks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		for i := range in.members {
			in.members[i].process = fmt.Sprint(i)
		}
		before := reassign(&in)
		in.members = append(in.members, assignorMember{process: "new"})
		joined := reassign(&in)
		for i := range before {
			require.Subset(t, activeOf(before[i]), activeOf(joined[i]), "only the new member gains tasks")
		}
		in.members = in.members[1:]
		for i, target := range assign(in) {
			require.Subset(t, activeOf(target), activeOf(joined[i+1]), "a leave takes no task from the others")
		}
	})
}

func TestActiveTasksFollowState(t *testing.T) {
	first, second := replica{task: task{0, 0}}, replica{task: task{0, 1}}
	ahead, behind := []taskOffset{{second.task, 9}}, []taskOffset{{second.task, 1}}
	for name, members := range map[string][]assignorMember{
		"a standby":          {{process: "a", previous: replicaSet{{second.task, true}}}, {process: "b", offsets: ahead}},
		"the highest offset": {{process: "a", offsets: ahead}, {process: "b", offsets: behind}},
	} {
		got := assign(assignorInput{tasks: []int32{2}, stateful: []bool{true}, members: members})
		require.Equal(t, []replicaSet{{second}, {first}}, got, name)
	}
}

func TestANewProcessGetsTasksEvenIfThreadsOutnumberThem(t *testing.T) {
	in := assignorInput{tasks: []int32{2}, stateful: []bool{false}}
	in.members = []assignorMember{{process: "a"}, {process: "a"}}
	reassign(&in)
	in.members = append(in.members, assignorMember{process: "b"}, assignorMember{process: "b"})
	got := assign(in)
	require.Len(t, slices.Concat(got[:2]...), 1)
	require.Len(t, slices.Concat(got[2:]...), 1)
}

func drawRacks(t *rapid.T, in assignorInput) assignorInput {
	rack := rapid.SampledFrom([]string{"", "a", "b"})
	for i := range in.members {
		in.members[i].rack = rack.Draw(t, "member rack")
	}
	for _, n := range in.tasks {
		in.racks = append(in.racks, rapid.SliceOfN(rack, int(n), int(n)).Draw(t, "task racks")...)
	}
	return in
}

func TestActiveTasksGoToAStandbyInTheirRack(t *testing.T) {
	of := func(partition int32, standby bool) replica { return replica{task{0, partition}, standby} }
	got := assign(assignorInput{
		tasks: []int32{4}, stateful: []bool{true}, racks: []string{"b", "b", "a", "a"},
		members: []assignorMember{
			{process: "1", rack: "a", previous: replicaSet{of(0, false), of(3, true)}},
			{process: "2", rack: "a", previous: replicaSet{of(1, false), of(2, true)}},
			{process: "3", rack: "b", previous: replicaSet{of(2, false), of(1, true)}},
			{process: "4", rack: "b", previous: replicaSet{of(3, false), of(0, true)}},
		},
	})
	require.Equal(t, []replicaSet{{of(3, false)}, {of(2, false)}, {of(1, false)}, {of(0, false)}}, got)
}
