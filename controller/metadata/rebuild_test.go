package metadata

import (
	"math"
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestDeletionsWaitForABackup(t *testing.T) {
	w := newWorld(t)
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, &metadatapb.RecordBackup{Index: 1})
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelStorage)})
	epoch := w.broker(1, 1)
	destroyed := w.index
	w.s.addObject(ObjectID{1, epoch, 0}, &object{destroyedIndex: destroyed})
	w.s.addObject(ObjectID{1, epoch, 1}, &object{destroyedIndex: destroyed, replaced: true})
	w.no(metadatapb.Refusal_REFUSAL_INVALID, &metadatapb.RecordBackup{Index: 1000})
	for _, step := range []struct {
		index     uint64
		failed    bool
		deletable int
	}{{destroyed - 1, false, 0}, {destroyed - 1, true, 0}, {destroyed, true, 1}, {destroyed, false, 2}, {1, false, 2}} {
		w.ok(&metadatapb.RecordBackup{Index: step.index, Failed: step.failed})
		reloaded, err := Restore(w.s.Snapshot())
		require.NoError(t, err)
		require.Len(t, reloaded.Deletable(), step.deletable, "%+v", step)
	}
}

// TestRebuildFromAnyEarlierState takes a snapshot of a random history and rebuilds it from the objects at its end.
func TestRebuildFromAnyEarlierState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		if rapid.Bool().Draw(t, "raised") {
			w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelStorage)})
		}
		for b := int32(1); b <= 3; b++ {
			w.broker(b, byte(b))
		}
		w.topic("a", 10, 1, 2)
		m := &memory{keys: map[ObjectID]bool{}}
		var snapshot *State
		for range 2 {
			snapshot = w.s.Clone()
			for range rapid.IntRange(20, 80).Draw(t, "steps") {
				w.do(draw(t, w, m))
			}
		}
		require.False(t, w.s.Behind(snapshot.Progress()))
		found := salvageOf(snapshot, w.s)
		before := snapshot.Snapshot()
		rebuilt, err := snapshot.Rebuild(found)
		require.NoError(t, err)
		require.Equal(t, before, snapshot.Snapshot())
		require.True(t, w.s.Behind(rebuilt.Progress()))
		for _, id := range rebuilt.Objects() {
			require.Contains(t, w.s.Objects(), id)
		}
		for _, id := range rebuilt.sortedStreams() {
			st := rebuilt.streams.get(id)
			if lost := w.s.streams.get(id); lost != nil {
				require.Greater(t, st.epoch, lost.epoch)
				require.Greater(t, st.nextStart(), lost.last().committed)
			}
		}
		for _, p := range found.Pieces {
			if st := snapshot.streams.get(p.Stream); st != nil && len(st.holes) == 0 {
				c, _ := rebuilt.Covering(p.Stream, p.End-1)
				require.Equal(t, p.Object, c.Object, "%+v", p)
			}
		}
	})
}

func TestRebuildBeginsAnEpochInTheWALBelowAnOvertakingUpload(t *testing.T) {
	w := newWorld(t)
	w.broker(1, 1)
	w.topic("a", 10, 1)
	b := rebuild{State: w.s.Clone(), found: Salvage{Whole: true}, pending: map[*rng]int64{}}
	st, wal := b.streams.get(b.sortedStreams()[0]), b.sortedWals()[0].id
	b.rebuildStream(st, []Piece{
		{Stream: st.id, LeaderEpoch: 1, Start: 2, End: 5, Object: ObjectID{1, 1, 1}},
		{Stream: st.id, LeaderEpoch: 1, Start: 0, End: 8, WAL: wal},
	})
	require.Empty(t, st.holes)
	r := st.containing(1)
	require.Equal(t, []int64{0, 0, 8}, []int64{r.start, r.committed, r.end})
	require.Equal(t, wal, r.wal)
}

func TestARepeatedRestoreKeepsTheWALsRecordsAfterAGap(t *testing.T) {
	w := newWorld(t)
	w.broker(1, 1)
	w.topic("a", 10, 1)
	b := rebuild{State: w.s.Clone(), found: Salvage{Whole: true}, pending: map[*rng]int64{}}
	st, wal := b.streams.get(b.sortedStreams()[0]), b.sortedWals()[0].id
	r := st.last()
	b.found.Intact = func(ObjectID) bool { return false }
	r.committed = 5 // in an object that is lost
	for range 2 {
		clear(b.pending)
		b.rebuildStream(st, []Piece{{Stream: st.id, Start: 0, End: 8, WAL: wal}})
		require.Len(t, st.holes, 1)
		require.Equal(t, []int64{5, 5, 8}, []int64{st.holes[0].to, r.committed, r.end})
	}
}

func TestRebuildIgnoresWALEntriesPastTheEndOfTheirEpoch(t *testing.T) {
	for _, closedInSnapshot := range []bool{true, false} {
		w := newWorld(t)
		w.broker(1, 1)
		w.topic("a", 10, 1)
		b := rebuild{State: w.s.Clone(), found: Salvage{Whole: true}, pending: map[*rng]int64{}}
		st, wal := b.streams.get(b.sortedStreams()[0]), b.sortedWals()[0].id
		pieces := []Piece{{Stream: st.id, LeaderEpoch: 0, Start: 0, End: 50, WAL: wal}}
		next := int64(37)
		if closedInSnapshot {
			st.last().end = 37
		} else {
			next = 40
			pieces = append(pieces,
				Piece{Stream: st.id, LeaderEpoch: 1, Start: 37, End: next, Object: ObjectID{1, 1, 1}})
		}
		b.rebuildStream(st, pieces)
		require.Empty(t, st.holes)
		require.EqualValues(t, 37, st.containing(0).end)
		require.Equal(t, next, st.nextStart())
	}
}

func TestRebuildSkipsTheGenerationsOfUnknownRecoverers(t *testing.T) {
	w := newWorld(t)
	w.broker(1, 1)
	before := w.s.WALs()[0]
	b := rebuild{State: w.s.Clone(), found: Salvage{WALStarts: map[uuid.UUID]uint64{before.ID: 0}}}
	b.retireBrokers()
	require.Greater(t, b.wals[before.ID].generation, before.Generation+1000)
}

func salvageOf(snapshot, final *State) Salvage {
	found := Salvage{Epoch: final.nextBrokerEpoch, Nonce: uuid.UUID{9, 9}, Intact: func(id ObjectID) bool {
		_, _, live := final.Object(id)
		return live
	}}
	found.Disk = uuid.UUID{8, 8}
	for _, id := range final.sortedStreams() {
		for _, c := range final.Coverages(id, 0, math.MaxInt) {
			if snapshot.objects[c.Object] == nil {
				found.Pieces = append(found.Pieces, Piece{Stream: id, Coverage: c})
				found.Brokers = append(found.Brokers, c.Object.Broker)
			}
		}
	}
	return found
}

func TestASecondRestoreWithoutACheckpointKeepsTheLogStartOffset(t *testing.T) {
	r := &rng{start: 0, end: 9, committed: 9, checkpointAt: -1, refs: listOf(ref{start: 0, end: 9})}
	st := &stream{logStart: 5, ranges: []*rng{r}}
	for range 2 {
		st.startWithHole()
		(&rebuild{}).fillHoles(st, r)
		require.EqualValues(t, 4, st.logStart)
		require.Len(t, st.holes, 1)
		require.Equal(t, [2]int64{4, 5}, [2]int64{st.holes[0].from, st.holes[0].to})
	}
}
