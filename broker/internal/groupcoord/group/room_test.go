package group

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// TestNoSnapshotIsLongerThanItsStoreSays: whatever the records were, and nothing of what is gone stays in the account.
func TestNoSnapshotIsLongerThanItsStoreSays(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := NewStore()
		name := rapid.StringMatching("[a-c]{0,2}")
		number := rapid.OneOf(rapid.Int32(), rapid.Int32Range(0, 2))
		offset := rapid.Custom(func(t *rapid.T) Offset {
			return Offset{
				Topic: name.Draw(t, "topic"), Partition: number.Draw(t, "partition"), LeaderEpoch: number.Draw(t, "epoch"),
				Offset: rapid.Int64().Draw(t, "offset"), Committed: rapid.Int64().Draw(t, "time"),
				Metadata: strings.Repeat("x", rapid.IntRange(0, 300).Draw(t, "metadata")),
			}
		})
		member := rapid.Custom(func(t *rapid.T) StoredMember {
			return StoredMember{ID: name.Draw(t, "member"), ClientHost: name.Draw(t, "host"),
				Session:  time.Duration(rapid.Int64Range(0, 1<<40).Draw(t, "session")) * time.Millisecond,
				Metadata: []byte(name.Draw(t, "subscription"))}
		})
		for range rapid.IntRange(1, 20).Draw(t, "records") {
			id := name.Draw(t, "group")
			offsets := rapid.SliceOfN(offset, 1, 5).Draw(t, "offsets")
			var record []byte
			switch rapid.IntRange(0, 5).Draw(t, "kind") {
			default:
				record = encodeOffsets(id, offsets)
			case 0:
				record = encodeMembership(id, &Membership{Since: offsets[0].Committed, Generation: offsets[0].Partition,
					Leader: offsets[0].Topic, Members: rapid.SliceOf(member).Draw(t, "members")})
			case 1:
				record = encodeDeleted(id)
			case 2:
				parts := []Part{offsets[0].Part()}
				for _, o := range s.Offsets(id) {
					parts = append(parts, o.Part())
				}
				record = encodeDropped(id, parts[:rapid.IntRange(0, len(parts)).Draw(t, "dropped")])
			}
			require.NoError(t, s.Apply(record))
			snapshot := s.Snapshot()
			require.LessOrEqual(t, len(snapshot), s.Size())
			again, err := Restore(snapshot)
			require.NoError(t, err)
			require.Equal(t, again.Size(), s.Size())
		}
	})
}

// crowd is a coordinator with little room, and its log.
type crowd struct {
	t   require.TestingT
	c   *Coordinator
	log []Persist
	was []Effect // of the last step, but for records and timers
}

func isFull(e Effect) bool {
	_, ok := e.(Full)
	return ok
}

func newCrowd(t require.TestingT, most int) *crowd {
	cfg := DefaultConfig()
	cfg.InitialDelay, cfg.MaxState = 0, most
	c, _ := NewCoordinator(Now{1, 1}, cfg, NewStore(), nil)
	return &crowd{t: t, c: c}
}

func (w *crowd) step(id string, ev Event) {
	w.was = nil
	for _, e := range w.c.Step(Now{1, 1}, id, ev, nil) {
		switch e := e.(type) {
		case Persist:
			w.log = append(w.log, e)
		case Reply, Full:
			w.was = append(w.was, e)
		}
	}
}

// durable ends the oldest n records.
func (w *crowd) durable(n int) {
	for ; n > 0 && len(w.log) > 0; n-- {
		p := w.log[0]
		w.log = w.log[1:]
		w.step(p.Group, Persisted{p.ID})
		require.LessOrEqual(w.t, len(w.c.Store().Snapshot()), w.c.room.limit(), "the next coordinator cannot begin")
	}
}

// commits returns what becomes of a commit of one partition.
func (w *crowd) commits(id string, partition int32, metadata int) Kind {
	w.step(id, Commit{Generation: -1, Offsets: []Offset{
		{Topic: "t", Partition: partition, Offset: 1 << 50, Metadata: strings.Repeat("x", metadata)}}})
	w.durable(len(w.log))
	return commitKinds(w.was[len(w.was)-1].(Reply).Result)[0]
}

func TestAFullStateTakesNothingNewAndLetsWhatIsThereGoOn(t *testing.T) {
	w := newCrowd(t, 8000)
	n := int32(0)
	for ; w.commits("g", n, 100) == OK; n++ {
	}
	require.Greater(t, n, int32(20))
	require.Equal(t, StateFull, w.commits("g", n, 100))
	require.IsType(t, Full{}, w.was[0], "somebody is told")
	require.Equal(t, StateFull, w.commits("h", 0, 0), "another group's")
	require.Equal(t, OK, w.commits("g", 0, 100), "one in the place of the last")
	require.Equal(t, StateFull, w.commits("g", 0, 3000), "one that exceeds the room of existing groups too")
	require.Equal(t, OK, w.commits("g", 0, 300), "a longer one")
	require.Equal(t, OK, w.commits("g", 0, 100))
	w.step("new", Join{FreshID: "a", SessionTimeout: 10 * time.Second, ProtocolType: "consumer",
		Protocols: []Protocol{{"range", nil}}})
	require.Equal(t, NotAvailable, w.was[len(w.was)-1].(Reply).Result.(JoinResult).Kind, "a new group")

	w.step("g", DropOffsets{Parts: []Part{{Topic: "t", Partition: 1}, {Topic: "t", Partition: 2}}})
	w.durable(1)
	require.Equal(t, OK, w.commits("h", 0, 0), "there is room again")
	w.step("g", Delete{})
	w.durable(1)
	require.Equal(t, OK, w.commits("h", 1, 300))
}

// TestWhatWaitsForTheLogIsBounded: clients repeat their commits while the log takes none.
func TestWhatWaitsForTheLogIsBounded(t *testing.T) {
	w := newCrowd(t, 8000)
	require.Equal(t, OK, w.commits("g", 0, 100))
	again := Commit{Generation: -1, Offsets: []Offset{{Topic: "t", Offset: 7, Metadata: strings.Repeat("y", 100)}}}
	for range 1000 {
		w.step("g", again)
	}
	require.Equal(t, []Effect{Reply{0, CommitResult{[]Kind{NotAvailable}}}}, w.was)
	require.Less(t, len(w.log), 20)
	w.durable(len(w.log))
	require.Zero(t, w.c.room.queued+w.c.room.waiting)
	require.Equal(t, OK, w.commits("g", 0, 100))
}

// TestNoStateOutgrowsItsLimit: whatever waits for the log, and in whichever order things come and go.
func TestNoStateOutgrowsItsLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newCrowd(t, 2000)
		member := map[string]JoinResult{}
		for i := range rapid.IntRange(1, 100).Draw(t, "steps") {
			id := rapid.SampledFrom([]string{"g", "h", "a group with a long name"}).Draw(t, "group")
			m := member[id]
			commit := Commit{Generation: m.Generation, MemberID: m.MemberID}
			if m.MemberID == "" {
				commit.Generation = -1
			}
			for range rapid.IntRange(1, 4).Draw(t, "offsets") {
				commit.Offsets = append(commit.Offsets, Offset{Partition: rapid.Int32Range(0, 9).Draw(t, "partition"),
					Offset:   rapid.Int64().Draw(t, "offset"),
					Metadata: strings.Repeat("x", rapid.SampledFrom([]int{0, 200}).Draw(t, "metadata"))})
			}
			switch rapid.IntRange(0, 9).Draw(t, "event") {
			default:
				w.step(id, commit)
			case 0:
				w.step(id, DropOffsets{Parts: []Part{commit.Offsets[0].Part()}})
			case 1:
				w.step(id, Delete{})
			case 2, 3:
				w.durable(rapid.IntRange(1, 5).Draw(t, "durable"))
			case 4:
				w.step(id, Join{FreshID: fmt.Sprint(i), SessionTimeout: 10 * time.Second, ProtocolType: "consumer",
					Protocols: []Protocol{{"range", nil}}})
				if len(w.was) == 0 {
					w.durable(len(w.log))
				}
				for _, e := range slices.DeleteFunc(w.was, isFull) {
					if r, ok := e.(Reply).Result.(JoinResult); ok && r.Kind == OK {
						member[id] = r
					}
				}
			case 5:
				w.step(id, Sync{MemberID: m.MemberID, Generation: m.Generation, Assignments: []Assignment{
					{m.MemberID, make([]byte, rapid.SampledFrom([]int{0, 400}).Draw(t, "assignment"))}}})
			case 6:
				w.step(id, Leave{Members: []Leaver{{MemberID: m.MemberID}}})
				delete(member, id)
			}
		}
		w.durable(len(w.log))
	})
}

// heavy is a join whose subscription takes so many bytes, as some in a large request.
func heavy(id string, size int) Join {
	return Join{FreshID: id, SessionTimeout: 10 * time.Second, ProtocolType: "consumer",
		Protocols: []Protocol{{"range", bytes.Repeat([]byte("m"), size)}}}
}

func (w *crowd) joins(group string, e Join) Kind {
	w.step(group, e)
	if len(w.was) == 0 {
		w.durable(len(w.log))
	}
	return w.was[len(w.was)-1].(Reply).Result.(JoinResult).Kind
}

// TestMembersOfAllGroupsShareABoundedMemory gives the state more room than the members, as a broker does.
func TestMembersOfAllGroupsShareABoundedMemory(t *testing.T) {
	w := newCrowd(t, 100_000)
	w.c.RaiseMaxState(1 << 20)
	n := 0
	for ; n < 1000 && w.joins(fmt.Sprint("g", n), heavy("a", 1000)) == OK; n++ {
	}
	require.Greater(t, n, 50)
	require.Less(t, n, 150)
	require.Equal(t, NotAvailable, w.joins("g1", heavy("b", 1000)), "a second member of a group")
	again := heavy("", 1100)
	again.MemberID = "a"
	require.Equal(t, OK, w.joins("g1", again), "who is there comes back with a little more")
	w.step("g2", Leave{Members: []Leaver{{MemberID: "a"}}})
	w.step("g3", Leave{Members: []Leaver{{MemberID: "a"}}})
	require.Equal(t, OK, w.joins("new", heavy("a", 1000)), "there is room again")

	w = newCrowd(t, 100_000)
	later := heavy("", 0)
	later.RequireKnownID = true
	for n = 0; n < 10_000; n++ {
		later.FreshID = fmt.Sprint("m", n)
		if w.joins(fmt.Sprint("g", n%10), later) != MemberIDRequired {
			break
		}
	}
	require.Less(t, n, 1000, "ids that are only promised count, too")
}

func TestAMemberKeepsNothingOfTheRequestThatItCameWith(t *testing.T) {
	w := newCrowd(t, 100_000)
	e := heavy("a", 3)
	require.Equal(t, OK, w.joins("g", e))
	clear(e.Protocols[0].Metadata)
	require.Equal(t, "mmm", string(w.c.groups["g"].members[0].metadata("range")))
}

// TestAMemberNamesABoundedNumberOfProtocols: with 400,000, which fit a request, the choice among them took many
// minutes, and the log waited for it.
func TestAMemberNamesABoundedNumberOfProtocols(t *testing.T) {
	w := newCrowd(t, 1<<20)
	e := heavy("a", 0)
	for len(e.Protocols) < protocolsMax {
		e.Protocols = append(e.Protocols, Protocol{fmt.Sprint(len(e.Protocols)), nil})
	}
	require.Equal(t, OK, w.joins("g", e))
	e.Protocols = append(e.Protocols, Protocol{"one more", nil})
	require.Equal(t, InconsistentProtocol, w.joins("h", e))
}

func TestAGenerationWithoutRoomIsNotAnnounced(t *testing.T) {
	w := newCrowd(t, 4000)
	require.Equal(t, OK, w.joins("g", heavy("a", 2000)))
	w.step("g", heavy("b", 2500))
	again := heavy("", 2000)
	again.MemberID = "a"
	require.Equal(t, NotAvailable, w.joins("g", again))
	require.Equal(t, OK, w.joins("g", again), "the new member was removed")
	stored := w.c.Store().groups["g"].membership
	require.EqualValues(t, 2, stored.Generation)
	require.Len(t, stored.Members, 1)
}
