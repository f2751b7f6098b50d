package metadata

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/probe"
)

// A stream is quiescent if objects hold all of its records and its state at their end, and no transaction is open
// there. Its leader can leave it dormant, because metadata has all that an idle client asks for (rule 117).

// quiescent reports whether st is quiescent at the start of its last range. Only that range's leader knows whether it
// has appended since.
func (s *State) quiescent(st *stream) bool {
	last := st.last()
	if s.level < LevelSafeguards || st.stableAt != last.start || last.committed != last.start || st.stateLosses > 0 {
		return false
	}
	hasState := last.start == 0
	for _, r := range st.ranges {
		if st.frontier(r) < r.end {
			return false
		}
		if r.checkpointAt == last.start {
			hasState = !s.losses.hasCheckpoint(st.id, r)
		}
	}
	return hasState && !slices.ContainsFunc(st.holes, func(h *hole) bool { return !h.accepted })
}

// Quiescent reports whether a stream is quiescent at the start of its last range. newest is the largest timestamp of
// its latest upload, or 0 if it has no records.
func Quiescent(s *State, streamID uint64) (newest int64, ok bool) {
	st := s.streams.get(streamID)
	if st == nil || !s.quiescent(st) {
		return 0, false
	}
	for _, r := range slices.Backward(st.ranges) {
		if n := r.refs.len(); n > 0 {
			return r.refs.at(n - 1).maxTimestamp, true
		}
	}
	return 0, true
}

// StableAt returns the highest offset of a stream at which a commit has found no transaction open, or 0.
func StableAt(s *State, streamID uint64) int64 {
	if st := s.streams.get(streamID); st != nil {
		return st.stableAt
	}
	return 0
}

// Stored summarizes the records of a stream that are in objects.
type Stored struct {
	Bytes    int64 // the oldest object counts whole, even if the log start offset is inside it
	Measured bool  // Bytes includes every object
	// Oldest is the timestamp that has to expire before retention.ms deletes anything. It is at most 0 if unknown.
	Oldest int64
}

// StoredOf visits every object reference of a stream.
func StoredOf(s *State, streamID uint64) Stored {
	stored := Stored{Measured: true}
	first, ok := s.Covering(streamID, 0)
	if !ok {
		return stored
	}
	st := s.streams.get(streamID)
	// A compaction or a loss may have removed the batch that firstTimestamp describes.
	stored.Oldest = min(st.firstTimestamp, first.MaxTimestamp)
	for _, r := range st.ranges {
		for _, x := range r.refs.all() {
			stored.Bytes += int64(x.bytes)
			stored.Measured = stored.Measured && x.bytes > 0
		}
	}
	return stored
}

// EpochAt returns the leader epoch that wrote an offset. It reports false if the offset is in no object, or if folding
// has left only the partition's state to tell.
func EpochAt(s *State, streamID uint64, offset int64) (int32, bool) {
	c, ok := s.Covering(streamID, offset)
	if !ok || c.Start > offset {
		return 0, false
	}
	st := s.streams.get(streamID)
	if r := st.find(c.LeaderEpoch); r != nil && r.folded == 0 {
		return c.LeaderEpoch, true
	}
	// In a folded range, a reference to a manifest or to compacted records may span several epochs.
	return c.LeaderEpoch, offset >= st.compaction.Cleaned && (!c.Manifest || c.Start == offset)
}

// noteCommitted records what an accepted entry of a commit says about the stream as a whole.
func (st *stream) noteCommitted(e *metadatapb.CommitEntry) {
	if e.GetStable() {
		st.stableAt = max(st.stableAt, e.GetEnd())
	}
	if e.GetStart() == st.logStart && e.GetStart() < e.GetEnd() {
		st.firstTimestamp = e.GetFirstTimestamp()
	}
}

// dropUnusedRanges removes the ranges without records or a checkpoint that a quiescent stream has directly before its
// newest kept ones. A dormant partition commits no checkpoint, so its ranges are never folded, and each restart would
// leave one more.
func (s *State) dropUnusedRanges(st *stream, kept int) {
	if !s.quiescent(st) {
		return
	}
	for i := len(st.ranges) - 1 - kept; i >= 0; i-- {
		r := st.ranges[i]
		if r.start != st.last().start || r.checkpointAt >= 0 || r.checkpointLost || !st.foldable(r) {
			return
		}
		probe.Hit(probe.MetadataUnusedDropped)
		s.detachRange(st, r)
		st.ranges = slices.Delete(st.ranges, i, i+1)
	}
}

// concernsDormancy reports whether cmd has any of the fields that dormant partitions depend on.
func concernsDormancy(cmd *metadatapb.Command) bool {
	inCommit := func(e *metadatapb.CommitEntry) bool { return e.GetStable() || e.GetFirstTimestamp() != 0 }
	inTrim := func(e *metadatapb.TrimEntry) bool { return e.GetFirstTimestamp() != 0 }
	return slices.ContainsFunc(cmd.GetCommitObject().GetEntries(), inCommit) ||
		slices.ContainsFunc(cmd.GetTrimStreams().GetEntries(), inTrim) ||
		slices.ContainsFunc(cmd.GetSealRecovered().GetEntries(), (*metadatapb.SealEntry).GetUntouched)
}
