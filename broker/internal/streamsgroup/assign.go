package streamsgroup

import (
	"cmp"
	"slices"
	"sort"
)

// This file is the task assignor. A task has one active replica, and standby replicas if it has state. A member is one
// thread of a process, which is an instance of the application. A member's target is the replicas that it should have.
// Every member gets base active tasks, and some get one of the spare tasks that the division leaves over.

// AssignorName is the name that Kafka's tools show for the only assignor.
const AssignorName = "sticky"

// assignorInput describes a group to the assignor.
type assignorInput struct {
	tasks    []int32 // by subtopology
	stateful []bool  // likewise
	standbys int     // wanted for each stateful task
	members  []assignorMember
	racks    []string // of the tasks, in order; nil to ignore racks
}

type assignorMember struct {
	process  string
	previous replicaSet   // its last target
	offsets  []taskOffset // of the state that its process has on disk
	rack     string
}

// assignee is a member while the assignor runs.
type assignee struct {
	*assignorMember
	host   *process
	rank   int // among the members of its process
	load   int // replicas that it has
	at     int // position in assignor.byLoad
	target []replica
}

// process is an instance of the application. Its members are its threads.
type process struct {
	members []*assignee
	spare   int // how many more of its members may get one active task above assignor.base
}

// placement is where the replicas of one task go.
type placement struct {
	task
	active   *assignee
	standbys []*assignee
}

type assignor struct {
	members    []*assignee
	placements []placement // sorted by task
	first      []int       // index in placements of each subtopology's first task, and the end
	base       int         // the active tasks that every member gets at least
	spare      int         // how many more members may get one above that
	byLoad     []*assignee // the members, sorted by rank in dealActive and by load from placeStandbys on
}

// assign returns each member's target. Assigning again changes nothing. The rules for active tasks, by priority:
//
//  1. Counts differ by at most one, and a process gets at most its proportion of the remainder, rounded up.
//  2. A task goes to the rack of its inputs.
//  3. A task stays where it is, or else goes to a process that has its state.
//
// Standby replicas avoid processes that have the task, and move only to a member with at least two replicas fewer.
func assign(in assignorInput) []replicaSet {
	if len(in.members) == 0 {
		return nil
	}
	a, processes := newAssignor(in)
	a.keepActive()
	a.followState()
	a.dealActive()
	if in.racks != nil {
		a.localize(in.racks)
	}
	a.placeStandbys(in.stateful, min(in.standbys, processes-1))
	for _, p := range a.placements {
		p.active.target = append(p.active.target, replica{p.task, false})
		for _, m := range p.standbys {
			m.target = append(m.target, replica{p.task, true})
		}
	}
	targets := make([]replicaSet, len(a.members))
	for i, m := range a.members {
		targets[i] = newReplicaSet(m.target)
	}
	return targets
}

func newAssignor(in assignorInput) (a *assignor, processes int) {
	a = &assignor{first: []int{0}}
	for s, n := range in.tasks {
		for p := range n {
			a.placements = append(a.placements, placement{task: task{int32(s), p}})
		}
		a.first = append(a.first, len(a.placements))
	}
	n := len(in.members)
	a.base, a.spare = len(a.placements)/n, len(a.placements)%n
	hosts := map[string]*process{}
	for i := range in.members {
		m := &assignee{assignorMember: &in.members[i]}
		m.host = cmp.Or(hosts[m.process], &process{})
		m.rank, hosts[m.process] = len(m.host.members), m.host
		m.host.members = append(m.host.members, m)
		m.host.spare = (a.spare*len(m.host.members) + n - 1) / n
		a.members = append(a.members, m)
	}
	return a, len(hosts)
}

// find returns nil for a task that no longer exists.
func (a *assignor) find(t task) *placement {
	if int(t.subtopology)+1 >= len(a.first) {
		return nil
	}
	at := a.first[t.subtopology] + int(t.partition)
	if at >= a.first[t.subtopology+1] {
		return nil
	}
	return &a.placements[at]
}

// offerActive gives a task to m if the task is free and m has room.
func (a *assignor) offerActive(p *placement, m *assignee) {
	if p == nil || p.active != nil || m.load > a.base {
		return
	}
	if m.load == a.base {
		if a.spare == 0 || m.host.spare == 0 {
			return
		}
		a.spare--
		m.host.spare--
	}
	p.active = m
	m.load++
}

// keepActive lets members keep their previous active tasks as far as they have room. It offers them in the order of
// their partition numbers, so that a member with too many tasks gives up some of each subtopology.
func (a *assignor) keepActive() {
	for _, m := range a.members {
		active := slices.DeleteFunc(slices.Clone(m.previous), func(r replica) bool { return r.standby })
		slices.SortStableFunc(active, func(x, y replica) int { return cmp.Compare(x.partition, y.partition) })
		for _, r := range active {
			a.offerActive(a.find(r.task), m)
		}
	}
}

// followState offers each free task to the members that had a replica of it, then to their processes, and then to the
// processes that report its state, the most advanced first.
func (a *assignor) followState() {
	type claim struct {
		taskOffset
		host *process
	}
	var replicas, reports []claim
	for _, m := range a.members {
		for _, r := range m.previous {
			a.offerActive(a.find(r.task), m)
			replicas = append(replicas, claim{taskOffset{task: r.task}, m.host})
		}
		for _, o := range m.offsets {
			reports = append(reports, claim{o, m.host})
		}
	}
	slices.SortStableFunc(reports, func(x, y claim) int { return cmp.Compare(y.offset, x.offset) })
	for _, c := range slices.Concat(replicas, reports) {
		p := a.find(c.task)
		if p != nil && p.active == nil {
			a.offerActive(p, slices.MinFunc(c.host.members, compareLoads))
		}
	}
}

func compareLoads(x, y *assignee) int { return cmp.Compare(x.load, y.load) }

// dealActive hands out the free tasks in rounds that alternate between processes, which spreads each subtopology.
func (a *assignor) dealActive() {
	a.byLoad = slices.Clone(a.members)
	slices.SortStableFunc(a.byLoad, func(x, y *assignee) int { return cmp.Compare(x.rank, y.rank) })
	next := 0
	for round := 0; round <= a.base; round++ {
		for _, m := range a.byLoad {
			for next < len(a.placements) && a.placements[next].active != nil {
				next++
			}
			if next < len(a.placements) && m.load == round {
				a.offerActive(&a.placements[next], m)
			}
		}
	}
}

// accepts reports whether m's process has no replica of the task, apart from the one on except.
func (p *placement) accepts(m, except *assignee) bool {
	return p.active.host != m.host &&
		!slices.ContainsFunc(p.standbys, func(x *assignee) bool { return x.host == m.host && x != except })
}

// placeStandbys gives each stateful task n standby replicas, on members that had the task if possible, and then evens
// out the loads. The group must have more than n processes.
func (a *assignor) placeStandbys(stateful []bool, n int) {
	for _, m := range a.members {
		for _, r := range m.previous { // a member that loses an active task has its state too
			p := a.find(r.task)
			if p != nil && stateful[r.subtopology] && len(p.standbys) < n && p.accepts(m, nil) {
				p.standbys = append(p.standbys, m)
				m.load++
			}
		}
	}
	slices.SortStableFunc(a.byLoad, compareLoads)
	for i, m := range a.byLoad {
		m.at = i
	}
	for i := range a.placements {
		p := &a.placements[i]
		for stateful[p.subtopology] && len(p.standbys) < n {
			m := a.lightest(p, nil)
			p.standbys = append(p.standbys, m)
			a.addLoad(m, 1)
		}
	}
	for a.levelStandbys() {
	}
}

// levelStandbys moves standby replicas to members with at least two replicas fewer, and reports whether it moved any.
func (a *assignor) levelStandbys() (moved bool) {
	for i := range a.placements {
		p := &a.placements[i]
		for k, from := range p.standbys {
			to := a.lightest(p, from)
			if to.load+2 <= from.load {
				p.standbys[k], moved = to, true
				a.addLoad(from, -1)
				a.addLoad(to, 1)
			}
		}
	}
	return moved
}

func (a *assignor) lightest(p *placement, except *assignee) *assignee {
	return a.byLoad[slices.IndexFunc(a.byLoad, func(m *assignee) bool { return p.accepts(m, except) })]
}

// addLoad changes m's load by 1 or -1. To keep byLoad sorted, it first swaps m with the last of the members that have
// the same load or, for -1, with the first.
func (a *assignor) addLoad(m *assignee, delta int) {
	at := sort.Search(len(a.byLoad), func(i int) bool { return a.byLoad[i].load >= m.load })
	if delta > 0 {
		at = sort.Search(len(a.byLoad), func(i int) bool { return a.byLoad[i].load > m.load }) - 1
	}
	other := a.byLoad[at]
	a.byLoad[m.at], a.byLoad[at] = other, m
	other.at, m.at = m.at, at
	m.load += delta
}
