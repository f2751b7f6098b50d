package metadata

import (
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// worldToCompact has offsets [0, 30) of stream 1 in objects 0, 1 and 2, which it shares with stream 2.
func worldToCompact(t failer) *world {
	w := worldToMerge(t)
	w.s.level = LevelElastic
	return w
}

// compactionOf replaces the offsets of stream 1 below end by one run in the given output.
func compactionOf(output, version uint64, end int64) *metadatapb.CompactStreams {
	return &metadatapb.CompactStreams{
		Broker: 1, Epoch: 1, Outputs: []*metadatapb.MergedObject{{Seq: output, Size: 5, Payload: 50}},
		Streams: []*metadatapb.CompactedStream{{
			Stream: 1, Version: version, Cleaned: end, ReadBytes: uint64(100 * end), NewTombstones: true,
			Runs: []*metadatapb.CompactedRun{{End: end, MaxTimestamp: 9, Bytes: 50}},
		}},
	}
}

func TestCompactionReplacesAPrefixAndSurvivesALateMerge(t *testing.T) {
	w := worldToCompact(t)
	before, snapshot := w.s.Clone(), w.s.Snapshot()
	for range 2 { // the second is a retry
		w.ok(compactionOf(10, 0, 14))
		require.Equal(t, []Extent{{1, 0, 0, 14, 9, 50, objectAt(10)}, {1, 0, 14, 20, 200, 600, objectAt(1)}},
			extentsOf(w.s, 1)[:2])
		require.Equal(t, Compaction{1, 14, 50, []TombstoneMark{{14, 1_700_000_000_000}}}, w.s.Compaction(1))
	}
	require.Equal(t, snapshot, before.Snapshot(), "a clone is unaffected")

	w.ok(replacement(replaceCopy, 11, 0, 1, 2)) // planned before the compaction
	require.Equal(t, []Extent{{1, 0, 0, 14, 9, 50, objectAt(10)}, {1, 0, 14, 30, 300, 1600, objectAt(11)}},
		extentsOf(w.s, 1)[:2])

	w.ok(compactionOf(12, 1, 30))
	last := w.s.Destroyed()[3]
	require.Equal(t, objectAt(10), last.ID)
	require.True(t, last.Replaced, "it is deleted only after a bucket snapshot")
	s, err := Restore(golden(t, "testdata/snapshot-compacted.v4", w.s.Snapshot()))
	require.NoError(t, err)
	require.Equal(t, w.s.Compaction(1), s.Compaction(1))
	require.Equal(t, extentsOf(w.s, 1), extentsOf(s, 1))
}

func TestAStaleOrIncompleteCompactionChangesNothing(t *testing.T) {
	for name, spoil := range map[string]func(*world, *metadatapb.CompactedStream){
		"the settings changed": func(w *world, _ *metadatapb.CompactedStream) {
			w.ok(&metadatapb.AlterTopicConfig{Id: uid(1)})
		},
		"the cluster's defaults changed": func(w *world, e *metadatapb.CompactedStream) {
			w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelRecovery)})
			for _, policy := range []string{"compact", "delete"} {
				e.SettingsVersion = w.s.SettingsVersion()
				w.ok(&metadatapb.AlterEntities{Version: w.s.Entities().Version(), Entities: []*metadatapb.Entity{
					NewEntity(clusterKind, DynamicSettings, []Config{{"log.cleanup.policy", policy}}),
				}})
			}
		},
		"the partition moved": func(w *world, _ *metadatapb.CompactedStream) {
			w.ok(&metadatapb.SealAndOpen{Stream: 1, End: 30, To: ptr(1)})
		},
		"its range was sealed": func(w *world, _ *metadatapb.CompactedStream) {
			w.ok(&metadatapb.SealAndOpen{Stream: 1, End: 30})
		},
		"the topic is being deleted": func(w *world, _ *metadatapb.CompactedStream) {
			w.ok(&metadatapb.MarkDeleting{Id: uid(1)})
		},
		"another compaction came first": func(w *world, _ *metadatapb.CompactedStream) { w.ok(compactionOf(9, 0, 10)) },
		"all of it was trimmed": func(w *world, _ *metadatapb.CompactedStream) {
			w.ok(&metadatapb.TrimStream{Stream: 1, Offset: 20})
		},
		"it passes the checkpoint": func(w *world, e *metadatapb.CompactedStream) {
			w.ok(commit(1, 1, 1, 1, 3, entry(1, 0, 30, 40)))
			e.Runs[0].End = 40
		},
		"it lacks the beginning": func(_ *world, e *metadatapb.CompactedStream) { e.Runs[0].Start = 1 },
		"it lacks the middle": func(_ *world, e *metadatapb.CompactedStream) {
			e.Runs = append(e.Runs, &metadatapb.CompactedRun{Start: 21, End: 30})
		},
		"it names another range": func(_ *world, e *metadatapb.CompactedStream) { e.Runs[0].LeaderEpoch = 1 },
	} {
		t.Run(name, func(t *testing.T) {
			w, c := worldToCompact(t), compactionOf(10, 0, 20)
			spoil(w, c.Streams[0])
			extents, state := extentsOf(w.s, 1), w.s.Compaction(1)
			w.ok(c)
			require.Equal(t, extents, extentsOf(w.s, 1))
			require.Equal(t, state, w.s.Compaction(1))
			require.NotContains(t, w.s.Objects(), objectAt(10))
		})
	}
}

func TestCompactStreamsRefusals(t *testing.T) {
	worldToMerge(t).no(metadatapb.Refusal_REFUSAL_LEVEL, compactionOf(10, 0, 20))
	w, c := worldToCompact(t), compactionOf(10, 0, 20)
	c.Streams[0].Runs[0].Output = 1
	w.no(metadatapb.Refusal_REFUSAL_INVALID, c)
	w.ok(&metadatapb.RaiseLow{Broker: 1, Epoch: 1, Seq: 11})
	w.no(metadatapb.Refusal_REFUSAL_LOW_SEQUENCE, compactionOf(10, 0, 20))
}

func TestATrimDuringACompactionIsKept(t *testing.T) {
	w := worldToCompact(t)
	w.ok(&metadatapb.TrimStream{Stream: 1, Offset: 12})
	w.ok(compactionOf(10, 0, 20))
	require.Equal(t, []Span{{Start: 12, End: 30}}, w.s.Spans(1, 30))
	require.EqualValues(t, 50, w.s.Compaction(1).CleanBytes)
	w.ok(&metadatapb.TrimStream{Stream: 1, Offset: 20})
	require.Zero(t, w.s.Compaction(1).CleanBytes)
}

func TestTombstoneMarksStayFewAndNeverExpireEarly(t *testing.T) {
	c := Compaction{}
	for i := range int64(5) {
		c.Marks = c.marksAfter(&metadatapb.CompactedStream{Cleaned: 10 + i, NewTombstones: true}, 100+i)
	}
	require.Equal(t, []TombstoneMark{{10, 100}, {14, 104}}, c.Marks)
	require.Equal(t, []TombstoneMark{{14, 104}}, c.marksAfter(&metadatapb.CompactedStream{TombstoneHorizon: 10}, 200))
	require.Equal(t, []TombstoneMark{{10, 100}, {20, 104}},
		c.marksAfter(&metadatapb.CompactedStream{Cleaned: 20, NewTombstones: true}, 50), "the clock went back")
}

func TestCompactedObjectThatOutlivesTheCompactionStillAwaitsASnapshot(t *testing.T) {
	w := worldToCompact(t)
	w.ok(&metadatapb.RecordBackup{Index: w.index})
	w.ok(compactionOf(10, 0, 14))
	w.ok(&metadatapb.TrimStream{Stream: 2, Offset: 10}) // drops the last reference to object 0
	w.ok(&metadatapb.RecordBackup{Index: w.index, Failed: true})
	require.Len(t, w.s.Destroyed(), 1)
	require.Empty(t, w.s.Deletable())
}

func TestRebuildKeepsACompactedRunThatOpensANewEpoch(t *testing.T) {
	piece := func(seq uint64, start int64, compacted bool) Piece {
		return Piece{Stream: 1, Compacted: compacted,
			Start: start, End: start + 10, LeaderEpoch: 1, Object: objectAt(seq), Size: 5}
	}
	rebuilt, err := worldToCompact(t).s.Rebuild(Salvage{
		Epoch: 9, Nonce: uuid.UUID{9}, Disk: uuid.UUID{8}, Intact: func(ObjectID) bool { return true },
		Pieces: []Piece{piece(20, 30, true), piece(21, 40, false)},
	})
	require.NoError(t, err)
	c, _ := rebuilt.Covering(1, 35)
	require.Equal(t, objectAt(20), c.Object)
}
