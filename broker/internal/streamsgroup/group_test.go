package streamsgroup

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/internal/host"
)

// rig is a coordinator with one group, whose updates are durable at once.
type rig struct {
	t        require.TestingT
	now      host.Time
	topics   *catalog
	settings Settings
	g        *Group
	stored   Stored
	log      [][]byte
	memory   int
	racks    [][]string // of every topic, in each version

	updateMax, storeMax, memoryMax int
}

func (r *rig) Now() host.Time                 { return r.now }
func (r *rig) Catalog() Catalog               { return r.topics }
func (r *rig) NextEpoch(after int32) int32    { return after + 1 }
func (r *rig) MaxUpdate() int                 { return r.updateMax }
func (r *rig) Backlogged() bool               { return false }
func (r *rig) MayStore(more int, _ bool) bool { return r.stored.Size()+more <= r.storeMax }

func (r *rig) RacksVersion() uint64  { return uint64(len(r.racks)) }
func (r *rig) Racks(string) []string { return r.racks[len(r.racks)-1] }

func (r *rig) Reserve(more int) bool {
	if more > 0 && r.memory+more > r.memoryMax {
		return false
	}
	r.memory += more
	return true
}

func newRig(t require.TestingT) *rig {
	r := &rig{t: t, now: 1, settings: Settings{Session: time.Minute, MaxMembers: 5}, updateMax: 1 << 20,
		storeMax: 1 << 20, memoryMax: 1 << 20, racks: [][]string{nil},
		topics: &catalog{map[string]int32{"left": 1, "right": 2, "rekeyed": 2, "store": 2}}}
	r.g = New(r, 0)
	return r
}

func (r *rig) flush() {
	encoded, growth := r.g.Flush(int64(r.now))
	if encoded == nil {
		return
	}
	u, err := DecodeUpdate(encoded)
	require.NoError(r.t, err)
	before := r.stored.Size()
	r.stored.Apply(u)
	r.log = append(r.log, encoded)
	require.LessOrEqual(r.t, len(encoded), r.updateMax)
	require.LessOrEqual(r.t, r.stored.Size(), before+growth)
	require.LessOrEqual(r.t, len(r.stored.Encode())+varintMax, r.stored.Size())
}

func (r *rig) failOver() {
	r.g, r.memory = Load(r, &r.stored), 0
	r.g.StartTimers()
}

func (r *rig) pass(d time.Duration) {
	r.now = r.now.Add(d)
	for r.g.Wake() != 0 && r.g.Wake() <= r.now {
		r.g.Tick()
		r.flush()
	}
}

func (r *rig) try(h Heartbeat) (Response, error) {
	h.Settings = r.settings
	defer r.flush()
	return r.g.Heartbeat(&h)
}

func (r *rig) send(h Heartbeat) Response {
	resp, err := r.try(h)
	require.NoError(r.t, err)
	return resp
}

func (r *rig) refusal(h Heartbeat) Reason {
	_, err := r.try(h)
	refusal, ok := errors.AsType[*Refusal](err)
	require.True(r.t, ok, "the heartbeat was accepted")
	return refusal.Reason
}

func (r *rig) join(id string) Heartbeat {
	topology, err := NewTopology(1, joinOf(0))
	require.NoError(r.t, err)
	return Heartbeat{MemberID: id, ProcessID: id, Topology: topology, Owned: &Assignment{}, RebalanceTimeout: time.Second}
}

func beat(id string, epoch int32, owned *Assignment) Heartbeat {
	return Heartbeat{MemberID: id, Epoch: epoch, Owned: owned, RebalanceTimeout: -1}
}

func codesOf(r Response) (codes []StatusCode) {
	for _, s := range r.Statuses {
		codes = append(codes, s.Code)
	}
	return codes
}

func TestATaskMovesOnlyAfterItsOwnerReleasesIt(t *testing.T) {
	r := newRig(t)
	all := r.send(r.join("a"))
	require.Equal(t, Response{Epoch: 2, Assignment: &Assignment{Active: []Tasks{{"0", []int32{0}}, {"1", []int32{0, 1}}}}},
		all)
	require.Equal(t, Response{Epoch: 3, Assignment: &Assignment{}}, r.send(r.join("b")))
	kept := r.send(beat("a", 2, all.Assignment))
	require.EqualValues(t, 2, kept.Epoch)
	r.failOver()
	require.Nil(t, r.send(beat("b", 3, nil)).Assignment)
	require.Equal(t, Reconciling, r.g.State())
	require.NoError(t, r.g.CheckCommit("a", 2, "right", 1), "a task that is being revoked")
	require.EqualValues(t, 4, r.send(beat("a", 2, kept.Assignment)).Epoch)
	require.Equal(t, &Assignment{Active: []Tasks{{"1", []int32{1}}}}, r.send(beat("b", 4, nil)).Assignment)
	require.Equal(t, Stable, r.g.State())

	updates := len(r.log)
	r.failOver()
	r.send(beat("a", 4, nil))
	require.Len(t, r.log, updates, "a stable group writes nothing, even at a new coordinator")
	require.NoError(t, r.g.CheckCommit("a", 2, "rekeyed", 0), "assignment epochs survive a failover")
	require.NoError(t, r.g.CheckCommit("a", 4, "unrelated", 0))
	for _, err := range []error{
		r.g.CheckCommit("a", 2, "right", 1), r.g.CheckCommit("b", 3, "right", 1), r.g.CheckCommit("a", 1, "right", 0),
		r.g.CheckCommit("a", 5, "right", 0), r.g.CheckCommit("a", 2, "store", 0), r.g.CheckFetch("a", 2),
	} {
		require.ErrorContains(t, err, "the member's epoch is 4")
	}
}

func TestTimeouts(t *testing.T) {
	r := newRig(t)
	r.settings.InitialDelay = 3 * time.Second
	first := r.send(r.join("a"))
	require.Equal(t, []StatusCode{AssignmentDelayed}, codesOf(first))
	require.Equal(t, Assigning, r.g.State())
	r.pass(3 * time.Second)
	require.Len(t, r.send(beat("a", first.Epoch, nil)).Assignment.Active, 2)
	r.send(r.join("b"))
	r.send(beat("a", 2, nil))
	r.pass(time.Second)
	require.Equal(t, UnknownMember, r.refusal(beat("a", 2, nil)), "it did not revoke in time")
	r.pass(time.Minute)
	require.Equal(t, Empty, r.g.State())
	require.Zero(t, r.memory)
}

func TestRefusals(t *testing.T) {
	r := newRig(t)
	edited := func(h Heartbeat, edit func(*Heartbeat)) Heartbeat {
		edit(&h)
		return h
	}
	static := func(h *Heartbeat) { h.InstanceID = "i" }
	withEpoch := func(epoch int32) Heartbeat {
		return edited(r.join("c"), func(h *Heartbeat) { h.Topology, _ = NewTopology(epoch, joinOf(2)) })
	}
	r.send(edited(r.join("a"), static))
	r.send(r.join("b"))
	updates := len(r.log)
	for name, tc := range map[string]struct {
		h    Heartbeat
		want Reason
	}{
		"unknown member":     {beat("c", 1, nil), UnknownMember},
		"future epoch":       {beat("a", 9, nil), FencedEpoch},
		"old epoch":          {beat("b", 1, &Assignment{}), FencedEpoch},
		"instance in use":    {edited(r.join("c"), static), UnreleasedInstance},
		"another's instance": {edited(beat("b", 3, nil), static), FencedInstance},
		"changed topology":   {withEpoch(1), InvalidRequest},
		"newer topology":     {withEpoch(2), InvalidRequest},
		"unknown task":       {beat("b", 3, &Assignment{Standby: []Tasks{{"1", []int32{2}}}}), InvalidRequest},
		"unknown task id":    {beat("b", 3, &Assignment{Active: []Tasks{{"9", []int32{0}}}}), InvalidRequest},
		"too large":          {r.join(string(make([]byte, r.updateMax))), TooLarge},
	} {
		require.Equal(t, tc.want, r.refusal(tc.h), name)
	}
	require.Len(t, r.log, updates)
	require.Equal(t, []StatusCode{StaleTopology}, codesOf(r.send(withEpoch(0))))
	r.send(r.join("d"))
	r.send(r.join("e"))
	require.Equal(t, GroupFull, r.refusal(r.join("f")))
}

func TestAFullCoordinatorDelaysAssignments(t *testing.T) {
	r := newRig(t)
	r.storeMax = 100
	require.Equal(t, NoRoom, r.refusal(r.join("a")))
	r.storeMax, r.memoryMax = 1000, 0
	require.Equal(t, []StatusCode{AssignmentDelayed}, codesOf(r.send(r.join("a"))))
	r.storeMax, r.memoryMax = r.stored.Size(), 1000
	require.Nil(t, r.send(beat("a", 1, nil)).Assignment)
	r.storeMax = 1000
	require.Len(t, r.send(beat("a", 2, nil)).Assignment.Active, 2)
}

func TestAShutdownLastsUntilTheGroupIsEmpty(t *testing.T) {
	r := newRig(t)
	r.send(r.join("a"))
	r.send(r.join("b"))
	r.send(Heartbeat{MemberID: "a", Epoch: LeaveEpoch, Shutdown: true})
	r.failOver()
	require.Equal(t, []StatusCode{ShutdownApplication}, codesOf(r.send(beat("b", 3, nil))))
	r.send(beat("b", LeaveEpoch, nil))
	r.settings.RequiredTags = []string{"zone"}
	require.Equal(t, []StatusCode{MissingClientTags}, codesOf(r.send(r.join("a"))))
}

func TestEndpointsListOnlyPartitionsThatExist(t *testing.T) {
	r := newRig(t)
	h := r.join("a")
	h.Endpoint = Endpoint{"app", 80}
	h.Topology, _ = NewTopology(0, []Subtopology{{ID: "0", Sources: []string{"left", "right"}}})
	resp := r.send(h)
	require.Equal(t, []EndpointPartitions{{Endpoint: h.Endpoint,
		Active: []TopicPartitions{{"left", []int32{0}}, {"right", []int32{0, 1}}}}}, resp.Endpoints)
	next := beat("a", resp.Epoch, nil)
	next.EndpointEpoch = resp.EndpointEpoch
	require.Nil(t, r.send(next).Endpoints)
	r.topics = &catalog{map[string]int32{"left": 2, "right": 2}}
	require.Equal(t, []int32{0, 1}, r.send(next).Endpoints[0].Active[0].Partitions)
}

func TestUpdatesThatWereLostLeaveOneOwner(t *testing.T) {
	r, other := newRig(t), newRig(t)
	r.send(r.join("a"))
	other.send(other.join("b"))
	u, err := DecodeUpdate(other.log[0])
	require.NoError(t, err)
	u.topology = nil
	r.stored.Apply(u)
	r.failOver()
	require.Equal(t, UnknownMember, r.refusal(beat("b", 2, nil)))
	require.Len(t, r.stored.members, 1)
}

// client follows the protocol, but takes its time to release tasks.
type client struct {
	process         string
	epoch           int32
	owned, assigned replicaSet
}

func (r *rig) poll(id string, c *client, release bool) {
	h := r.join(id)
	if release {
		c.owned = c.assigned
	}
	if c.epoch > 0 {
		h = beat(id, c.epoch, new(r.g.topology.named(c.owned)))
	}
	h.ProcessID = c.process
	resp := r.send(h)
	c.epoch = resp.Epoch
	if resp.Assignment != nil {
		c.assigned = r.g.topology.resolve(resp.Assignment)
		c.owned = newReplicaSet(slices.Concat(c.owned, c.assigned))
	}
}

func TestNoTaskHasTwoOwnersAndTheGroupConverges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, clients := newRig(t), map[string]*client{}
		r.t, r.settings.Standbys = t, rapid.IntRange(0, 2).Draw(t, "standbys")
		anyID := rapid.SampledFrom([]string{"a0", "a1", "b0", "b1", "c0"})
		poll := func(t *rapid.T) {
			id := anyID.Draw(t, "id")
			if clients[id] == nil {
				clients[id] = &client{process: id[:1]}
			}
			r.poll(id, clients[id], rapid.Bool().Draw(t, "release"))
		}
		t.Repeat(map[string]func(*rapid.T){
			"poll": poll, "poll again": poll, "poll once more": poll,
			"fail over": func(*rapid.T) { r.failOver() },
			"leave": func(t *rapid.T) {
				if id := anyID.Draw(t, "id"); clients[id] != nil {
					r.send(beat(id, LeaveEpoch, nil))
					delete(clients, id)
				}
			},
			"change topics": func(t *rapid.T) {
				r.topics = &catalog{maps.Clone(r.topics.topics)}
				r.topics.topics["left"] = rapid.Int32Range(0, 4).Draw(t, "partitions")
			},
			"": func(t *rapid.T) {
				taken := map[string]bool{}
				for _, c := range clients {
					for _, x := range c.owned {
						for _, key := range []string{fmt.Sprint(c.process, x.task), fmt.Sprint(x)} {
							require.False(t, taken[key], key)
							taken[key] = key != fmt.Sprint(x) || !x.standby
						}
					}
				}
			},
		})
		for range 4 {
			for _, id := range slices.Sorted(maps.Keys(clients)) {
				r.poll(id, clients[id], true)
			}
		}
		require.Contains(t, []State{Empty, NotReady, Stable}, r.g.State())
	})
}

func FuzzDecodeUpdate(f *testing.F) {
	r := newRig(f)
	r.settings.Standbys = 1
	r.send(r.join("a"))
	r.send(r.join("b"))
	r.send(beat("a", 2, nil))
	for _, encoded := range append(r.log, r.stored.Encode()) {
		f.Add(encoded)
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		u, err := DecodeUpdate(encoded)
		if err != nil || !u.Founds() {
			return
		}
		var first, second Stored
		first.Apply(u)
		require.LessOrEqual(t, len(first.Encode()), first.Size())
		u, err = DecodeUpdate(first.Encode())
		require.NoError(t, err)
		second.Apply(u)
		require.Equal(t, first.Encode(), second.Encode())
		require.LessOrEqual(t, len(Load(newRig(t), &first).Describe().Members), len(first.members))
	})
}

// The log has lost the update in which a restarted static member replaced its earlier member id.
func TestAGapInTheLogFencesNoStaticMember(t *testing.T) {
	g := Load(newRig(t), &Stored{members: map[string]memberState{
		"live":     {id: "live", instance: "restarted", epoch: 5},
		"replaced": {id: "replaced", instance: "restarted", epoch: 5},
		"steady":   {id: "steady", instance: "another", epoch: 5},
	}})
	_, err := g.sender(&Heartbeat{MemberID: "live", InstanceID: "restarted", Epoch: 5}, nil)
	require.ErrorIs(t, err, errUnknownMember)
	_, err = g.sender(&Heartbeat{MemberID: "steady", InstanceID: "another", Epoch: 5}, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"live", "replaced"}, g.unflushed.removed)
}

func TestTasksFollowTheRacksOfTheirInputs(t *testing.T) {
	r := newRig(t)
	for _, racks := range [][]string{{"a", "b"}, {"b", "a"}} {
		r.racks = append(r.racks, racks)
		for _, id := range racks {
			h := r.join(id)
			h.Rack = id
			r.send(h)
		}
		require.Contains(t, r.g.member(racks[1]).target, replica{task: task{1, 1}})
	}
	epoch := r.g.epoch
	r.racks = append(r.racks, []string{"b", "a"})
	r.send(r.join("a"))
	require.Equal(t, epoch, r.g.epoch, "another topic has moved")
}

// The log has the member "stored", and has lost the update in which "live" replaced it.
func TestAStaticMemberReplacesAnUnconfirmedOne(t *testing.T) {
	r := newRig(t)
	static := func(h Heartbeat) Heartbeat {
		h.InstanceID = "pod"
		return h
	}
	epoch := r.send(static(r.join("stored"))).Epoch
	r.failOver()
	r.g.DoubtStaticMembers()
	require.Equal(t, UnknownMember, r.refusal(static(beat("live", epoch, nil))))
	require.NotNil(t, r.send(static(r.join("live"))).Assignment)
	require.Equal(t, FencedInstance, r.refusal(static(beat("stored", epoch, nil))))
	require.Equal(t, UnreleasedInstance, r.refusal(static(r.join("third"))))
}
