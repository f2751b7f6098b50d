package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// worldToStep has offsets [0, 30) of stream 1 in objects 0, 1 and 2, with 100 bytes for each offset.
func worldToStep(t failer) *world {
	w := worldToMerge(t)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelBoundedWork)})
	return w
}

// stepOf replaces the offsets [start, end) of stream 1 by 50 bytes in the given output.
func stepOf(output, version uint64, start, end int64) *metadatapb.CompactStreams {
	c := compactionOf(output, version, end)
	e := c.Streams[0]
	e.ReadBytes = 0
	e.Runs[0].Start = start
	e.Step = &metadatapb.CompactionStep{
		CleanBytes: uint64(100*start + 50),
		Ranges: []*metadatapb.ReplacedRange{
			{Start: start, End: end, BytesBelow: uint64(100 * start), Bytes: uint64(100 * (end - start))},
		},
	}
	return c
}

func TestAStepReplacesTheMiddleOfAReferenceAndSurvivesALateMerge(t *testing.T) {
	w := worldToStep(t)
	before, snapshot := w.s.Clone(), w.s.Snapshot()
	for range 2 { // the second is a retry
		w.ok(stepOf(10, 0, 12, 15))
		require.Equal(t, []Extent{
			{1, 0, 10, 12, 200, 200, objectAt(1)}, {1, 0, 12, 15, 9, 50, objectAt(10)}, {1, 0, 15, 20, 200, 500, objectAt(1)},
		}, extentsOf(w.s, 1)[1:4])
		require.Equal(t, Compaction{1, 15, 1250, []TombstoneMark{{15, 1_700_000_000_000}}}, w.s.Compaction(1))
	}
	require.Equal(t, snapshot, before.Snapshot(), "a clone is unaffected")

	w.ok(replacement(replaceCopy, 11, 0, 1, 2)) // planned before the step
	require.Equal(t, []Extent{
		{1, 0, 0, 12, 200, 1200, objectAt(11)}, {1, 0, 12, 15, 9, 50, objectAt(10)}, {1, 0, 15, 30, 300, 1500, objectAt(11)},
	}, extentsOf(w.s, 1)[:3])
	s, err := Restore(golden(t, "testdata/snapshot-stepped.v9", w.s.Snapshot()))
	require.NoError(t, err)
	require.Equal(t, extentsOf(w.s, 1), extentsOf(s, 1))
	cmd, err := DecodeCommand(golden(t, "testdata/compaction-step.v9", EncodeCommand(NewCommand(stepOf(10, 0, 12, 15)))))
	require.NoError(t, err)
	require.EqualValues(t, 9, cmd.GetFormat())
}

func TestAStepThatRemovesNothingWritesNothing(t *testing.T) {
	w, c := worldToStep(t), stepOf(10, 0, 12, 15)
	extents := extentsOf(w.s, 1)
	c.Outputs = nil
	c.Streams[0].Runs = nil
	c.Streams[0].Step = &metadatapb.CompactionStep{CleanBytes: 1500}
	for range 2 { // the second is a retry
		w.ok(c)
		require.Equal(t, extents, extentsOf(w.s, 1))
		require.Equal(t, Compaction{1, 15, 1500, []TombstoneMark{{15, 1_700_000_000_000}}}, w.s.Compaction(1))
	}
}

func TestAStepKeepsATrimThatOvertookIt(t *testing.T) {
	for logStart, wantStart := range map[int64]int64{5: 5, 13: 12, 15: 15, 17: 17} {
		w := worldToStep(t)
		w.ok(&metadatapb.TrimStream{Stream: 1, Offset: logStart})
		w.ok(stepOf(10, 0, 12, 15))
		require.Equal(t, []Span{{Start: logStart, End: 30}}, w.s.Spans(1, 30))
		require.Equal(t, wantStart, extentsOf(w.s, 1)[0].Start)
		require.Equal(t, logStart < 15, w.s.objects[objectAt(10)].destroyedIndex == 0)
	}
}

// retention.bytes would delete early if the sizes of the newest references added up to more than they have.
func TestAStepNeverOverstatesTheSizeOfNewerRecords(t *testing.T) {
	for name, c := range map[string]struct {
		counted     *metadatapb.CompactionStep
		bytesBelow  uint64
		left, right uint64
	}{
		"the owner has counted":  {&metadatapb.CompactionStep{LogStart: 11, FirstEnd: 20, FirstBytes: 90}, 10, 10, 50},
		"a trim during the pass": {&metadatapb.CompactionStep{LogStart: 11, FirstEnd: 20, FirstBytes: 90}, 1920, 60, 0},
		"a trim after the count": {&metadatapb.CompactionStep{LogStart: 10, FirstEnd: 20, FirstBytes: 1000}, 920, 0, 0},
	} {
		// Offset 10 has 910 bytes and is trimmed. The offsets up to 20 have 10 bytes each.
		w, cmd := worldToStep(t), stepOf(10, 0, 12, 15)
		w.ok(&metadatapb.TrimStream{Stream: 1, Offset: 11})
		c.counted.Ranges = []*metadatapb.ReplacedRange{{Start: 12, End: 15, BytesBelow: c.bytesBelow, Bytes: 30}}
		cmd.Streams[0].Step = c.counted
		w.ok(cmd)
		extents := extentsOf(w.s, 1)
		require.Equal(t, []uint64{c.left, c.right}, []uint64{extents[0].Bytes, extents[2].Bytes}, name)
	}
}

func TestAStepCanMakeAManifestDueForAPrune(t *testing.T) {
	for _, atOnce := range []bool{false, true} {
		w, c := worldToStep(t), stepOf(11, 0, 5, 25)
		w.ok(replacement(metadatapb.ReplaceKind_REPLACE_KIND_INDEX, 10, 0, 1, 2))
		c.Streams[0].Step.ReclaimAtOnce = atOnce
		w.ok(c)
		require.Equal(t, atOnce, w.s.Manifests()[0].Purge)
	}
}

func TestStepRefusals(t *testing.T) {
	w := worldToMerge(t)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelSafeguards)})
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, stepOf(10, 0, 12, 15))
	for _, spoil := range []func(*metadatapb.CompactedStream){
		func(e *metadatapb.CompactedStream) { e.Runs[0].Start = 13 },
		func(e *metadatapb.CompactedStream) { e.Runs[0].End = 14 },
		func(e *metadatapb.CompactedStream) { e.Runs[0].End = 16 },
		func(e *metadatapb.CompactedStream) { e.Runs = nil },
		func(e *metadatapb.CompactedStream) { e.Step.Ranges = nil },
	} {
		c := stepOf(10, 0, 12, 15)
		spoil(c.Streams[0])
		worldToStep(t).no(metadatapb.Refusal_REFUSAL_INVALID, c)
	}
}

func TestAStaleStepChangesNothing(t *testing.T) {
	pastCheckpoint, otherRange := stepOf(10, 0, 25, 40), stepOf(10, 0, 12, 15)
	otherRange.Streams[0].Runs[0].LeaderEpoch = 1
	for name, c := range map[string]*metadatapb.CompactStreams{
		"another step came first": stepOf(10, 1, 12, 15), "it passes the checkpoint": pastCheckpoint,
		"it names another range": otherRange,
	} {
		w := worldToStep(t)
		w.ok(commit(1, 1, 1, 1, 3, entry(1, 0, 30, 40)))
		extents := extentsOf(w.s, 1)
		w.ok(c)
		require.Equal(t, extents, extentsOf(w.s, 1), name)
		require.Zero(t, w.s.Compaction(1), name)
	}
}
