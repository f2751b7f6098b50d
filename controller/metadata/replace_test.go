package metadata

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

const (
	replaceCopy  = metadatapb.ReplaceKind_REPLACE_KIND_COPY
	replaceIndex = metadatapb.ReplaceKind_REPLACE_KIND_INDEX
	replacePrune = metadatapb.ReplaceKind_REPLACE_KIND_PRUNE
)

func objectAt(seq uint64) ObjectID { return ObjectID{Broker: 1, Epoch: 1, Seq: seq} }

func sizedEntry(stream uint64, epoch int32, start, end int64) *metadatapb.CommitEntry {
	e := with(entry(stream, epoch, start, end))
	e.Bytes, e.CheckpointBytes = uint64(100*(end-start)), 7
	return e
}

func sharedCommit(seq int64) *metadatapb.CommitObject {
	return commit(1, 1, 1, 1, uint64(seq), sizedEntry(1, 0, 10*seq, 10*seq+10), sizedEntry(2, 0, seq, seq+1))
}

// worldAtLevel has broker 1 with streams 1 and 2.
func worldAtLevel(t failer, level Level) *world {
	w := newWorld(t)
	w.broker(1, 1)
	w.topic("t", 1, 1, 1)
	w.s.level = level
	return w
}

// worldToMerge has both streams in objects 0, 1 and 2.
func worldToMerge(t failer) *world {
	w := worldAtLevel(t, LevelStorage)
	for seq := range int64(3) {
		w.ok(sharedCommit(seq))
	}
	return w
}

func replacement(kind metadatapb.ReplaceKind, output uint64, inputs ...uint64) *metadatapb.ReplaceObjects {
	c := &metadatapb.ReplaceObjects{Broker: 1, Epoch: 1, Kind: kind, Tier: 1,
		Outputs: []*metadatapb.MergedObject{{Seq: output, Size: 5, Payload: 9}}}
	for _, seq := range inputs {
		c.Inputs = append(c.Inputs, objectAt(seq).proto())
	}
	return c
}

func extentsOf(s *State, stream uint64) []Extent {
	extents, _ := s.AppendExtents(nil, stream)
	return extents
}

func TestCopyJoinsReferencesAndSplitsThemAmongOutputs(t *testing.T) {
	w := worldToMerge(t)
	before, snapshot := w.s.Clone(), w.s.Snapshot()
	c := replacement(replaceCopy, 10, 0, 1, 2)
	c.Outputs = append(c.Outputs, &metadatapb.MergedObject{Seq: 11, FirstStream: 1, FirstOffset: 20},
		&metadatapb.MergedObject{Seq: 12, FirstStream: 2, FirstOffset: math.MaxInt64})
	for range 2 { // the second is a retry
		w.ok(c)
		require.Equal(t, []Extent{
			{1, 0, 0, 20, 200, 2000, objectAt(10)}, {1, 0, 20, 30, 300, 1000, objectAt(11)},
			{1, 0, 30, 30, 0, 7, objectAt(11)},
		}, extentsOf(w.s, 1))
		require.Equal(t, []Extent{{2, 0, 0, 3, 30, 300, objectAt(11)}, {2, 0, 3, 3, 0, 7, objectAt(12)}}, extentsOf(w.s, 2))
		require.Len(t, w.s.Destroyed(), 3)
	}
	require.Equal(t, snapshot, before.Snapshot(), "a clone is unaffected")
	require.Equal(t, "ll", verdicts(w.ok(sharedCommit(2))), "a late retry of an input's commit")
}

func TestALateCopyDoesNotBringBackReplacedData(t *testing.T) {
	w := worldToMerge(t)
	w.ok(replacement(replaceIndex, 10, 0, 1, 2))
	w.ok(replacement(replaceCopy, 11, 0, 1))
	require.Equal(t, []ObjectID{objectAt(10)}, w.s.Objects())
	require.Len(t, w.s.Destroyed(), 1)
	require.Equal(t, objectAt(11), w.s.Destroyed()[0].ID)
	require.False(t, w.s.Garbage(objectAt(0)), "the manifest owns it")
}

func TestReplaceObjectsRefusals(t *testing.T) {
	releasesRoot := replacement(replacePrune, 11, 10)
	releasesRoot.Released = []*metadatapb.ReleasedObject{{Id: objectAt(2).proto()}}
	for name, c := range map[string]struct {
		cmd  *metadatapb.ReplaceObjects
		want metadatapb.Refusal
	}{
		"second parent":          {replacement(replaceIndex, 11, 1, 2), metadatapb.Refusal_REFUSAL_STALE_INPUT},
		"abandoned key":          {replacement(replaceCopy, 4, 2), metadatapb.Refusal_REFUSAL_LOW_SEQUENCE},
		"copy of a manifest":     {replacement(replaceCopy, 11, 10), metadatapb.Refusal_REFUSAL_INVALID},
		"prune of a data object": {replacement(replacePrune, 11, 2), metadatapb.Refusal_REFUSAL_INVALID},
		"no inputs":              {replacement(replaceCopy, 11), metadatapb.Refusal_REFUSAL_INVALID},
		"release of a root":      {releasesRoot, metadatapb.Refusal_REFUSAL_INVALID},
	} {
		t.Run(name, func(t *testing.T) {
			w := worldToMerge(t)
			w.ok(replacement(replaceIndex, 10, 0, 1))
			w.ok(&metadatapb.RaiseLow{Broker: 1, Epoch: 1, Seq: 5})
			w.no(c.want, c.cmd)
		})
	}
	w := worldAtLevel(t, LevelBase)
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, sharedCommit(0))
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, replacement(replaceCopy, 1, 0))
}

func TestAPrunedManifestIsDeletedWithoutItsChildren(t *testing.T) {
	w := worldToMerge(t)
	w.ok(replacement(replaceIndex, 10, 0))
	w.ok(replacement(replaceIndex, 11, 10, 1))
	c := replacement(replacePrune, 12, 11)
	c.Released = []*metadatapb.ReleasedObject{{Id: objectAt(10).proto(), Subtree: true}}
	w.ok(c)
	withDescendants := map[ObjectID]bool{}
	for _, d := range w.s.Destroyed() {
		withDescendants[d.ID] = d.Manifest
	}
	require.Equal(t, map[ObjectID]bool{objectAt(10): true, objectAt(11): false}, withDescendants)
}

func TestObjectsWithoutByteCountsAreMeasuredBeforeTheyAreReplaced(t *testing.T) {
	w := worldAtLevel(t, LevelStorage)
	w.ok(commit(1, 1, 1, 1, 0, with(entry(1, 0, 0, 10))))
	w.no(metadatapb.Refusal_REFUSAL_INVALID, replacement(replaceIndex, 1, 0))
	before := w.s.Clone()
	w.ok(&metadatapb.MeasureObjects{Objects: []*metadatapb.MeasuredObject{
		{Id: objectAt(0).proto(), Entries: []*metadatapb.CommitEntry{sizedEntry(1, 0, 0, 10)}},
	}})
	w.ok(replacement(replaceIndex, 1, 0))
	require.Equal(t, []Extent{{1, 0, 0, 10, 100, 1000, objectAt(1)}, {1, 0, 10, 10, 0, 7, objectAt(1)}}, extentsOf(w.s, 1))
	require.Zero(t, extentsOf(before, 1)[0].Bytes)
}

// worldAfterMoves has one offset of stream 1 in each of 40 leader epochs. That of epoch pending is not committed.
func worldAfterMoves(t failer, level Level, pending int32) *world {
	w := worldAtLevel(t, level)
	for epoch := range int32(40) {
		e := sizedEntry(1, epoch, int64(epoch), int64(epoch)+1)
		if level == LevelBase {
			e.Bytes, e.CheckpointBytes = 0, 0
		}
		if epoch != pending {
			w.ok(commit(1, 1, 1, 1, uint64(epoch), e))
		}
		w.ok(&metadatapb.SealAndOpen{Stream: 1, LeaderEpoch: epoch, End: e.End, To: ptr(1)})
	}
	return w
}

func TestFoldingKeepsPendingRangesAndTheCheckpointBeforeThem(t *testing.T) {
	require.Len(t, worldAfterMoves(t, LevelBase, 20).s.streams.get(1).ranges, 41)
	w := worldAfterMoves(t, LevelStorage, 20)
	require.LessOrEqual(t, len(w.s.streams.get(1).ranges), foldAbove+1)
	require.EqualValues(t, 20, w.s.streams.get(1).find(19).checkpointAt)
	require.Equal(t, "lla", verdicts(w.ok(commit(1, 1, 1, 1, 20,
		sizedEntry(1, 0, 0, 1), sizedEntry(1, 5, 5, 6), sizedEntry(1, 20, 20, 21)))))
	for offset := range int64(40) {
		c, _ := w.s.Covering(1, offset)
		require.Equal(t, objectAt(uint64(offset)), c.Object)
		require.EqualValues(t, offset, c.LeaderEpoch)
	}
}

// mergedWorld uses every snapshot field of merging and folding.
func mergedWorld(t failer) *world {
	w := worldAfterMoves(t, LevelStorage, -1)
	w.ok(replacement(replaceIndex, 50, 0, 1, 2, 3))
	w.ok(replacement(replaceCopy, 51, 4, 5, 39))
	w.s.streams.get(1).eachObject(func(id ObjectID) { w.s.objects[id].purgeIndex = w.index })
	return w
}

func TestPackedSnapshotRoundTrips(t *testing.T) {
	w := mergedWorld(t)
	s, err := Restore(golden(t, "testdata/snapshot.v3", w.s.Snapshot()))
	require.NoError(t, err)
	require.Equal(t, w.s.objects, s.objects)
	require.Equal(t, w.s.manifests, s.manifests)
	require.Equal(t, extentsOf(w.s, 1), extentsOf(s, 1))
	require.Equal(t, w.s.Snapshot(), s.Snapshot())
}
