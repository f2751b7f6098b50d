package fsck

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A snapshot may lie behind where its successor let the log be trimmed to, and still be in the log.
func TestASnapshotThatTheNextOneOutlivedIsPassedOver(t *testing.T) {
	var l raftLog
	two := []raftEntry{{index: 118, term: 1}, {index: 119, term: 1}}
	require.NoError(t, l.add(raftRecord{kind: raftBatch, term: 1, entries: two}, 48))
	old := raftRecord{kind: raftChunk, index: 113, term: 1, total: 3, data: []byte("old")}
	require.NoError(t, l.add(old, 50))
	require.Nil(t, l.snap, "it says nothing of 114 to 117")
	require.NoError(t, l.add(raftRecord{kind: raftChunk, index: 118, term: 1, total: 3, data: []byte("new")}, 60))
	require.Equal(t, []uint64{118, 119}, []uint64{l.base, l.last()})
	require.ErrorContains(t, l.add(old, 70), "begin at 119", "behind a newer one it is damage")
}

// Entries may stand behind a snapshot whose first was written anew further on, after which the old one was trimmed.
func TestEntriesAreVoidWhoseBeginningWasWrittenAnewAndTrimmed(t *testing.T) {
	var l raftLog
	require.NoError(t, l.add(raftRecord{kind: raftChunk, index: 414, term: 1, total: 4, data: []byte("snap")}, 50))
	later := []raftEntry{{index: 416, term: 1}, {index: 417, term: 1}}
	require.NoError(t, l.add(raftRecord{kind: raftBatch, term: 1, entries: later}, 60))
	require.ErrorContains(t, l.missing(), "entry 415 is missing")
	anew := []raftEntry{{index: 415, term: 2}}
	require.NoError(t, l.add(raftRecord{kind: raftBatch, term: 2, entries: anew}, 70))
	require.NoError(t, l.missing())
	require.Equal(t, []uint64{414, 415}, []uint64{l.base, l.last()})
}

// A batch may share the frame of a snapshot, which then outlives the trim for a later one.
func TestALogTrimmedToTheFrameOfAnOlderSnapshotIsWhole(t *testing.T) {
	var l raftLog
	snapshot := func(index uint64) raftRecord {
		return raftRecord{kind: raftChunk, index: index, term: 1, total: 4, data: []byte("snap")}
	}
	require.NoError(t, l.add(snapshot(45), 50))
	later := []raftEntry{{index: 48, term: 1}, {index: 49, term: 1}}
	require.NoError(t, l.add(raftRecord{kind: raftBatch, term: 1, entries: later}, 50))
	require.NoError(t, l.add(snapshot(46), 60))
	require.ErrorContains(t, l.missing(), "is missing")
	require.NoError(t, l.add(snapshot(47), 70))
	require.NoError(t, l.missing())
	require.Equal(t, []uint64{47, 49}, []uint64{l.base, l.last()})
}
