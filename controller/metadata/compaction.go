package metadata

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Compaction is what metadata records about the log compaction of a stream. It is zero before the first one.
type Compaction struct {
	Version    uint64 // how often the stream was compacted
	Cleaned    int64  // no record below this offset supersedes another
	CleanBytes uint64 // bytes in the references below Cleaned
	// Marks cover the tombstones below Cleaned that await removal, by offset. The slice is shared: do not change it.
	Marks []TombstoneMark
}

// TombstoneMark says that the tombstones below End were first compacted no later than WallMs.
type TombstoneMark struct{ End, WallMs int64 }

// maxTombstoneMarks is enough for every tombstone to expire within twice its retention: the first mark stays until it
// expires, while each compaction that keeps new tombstones replaces the second.
const maxTombstoneMarks = 2

// Span is a stretch of one range that objects hold without interruption.
type Span struct {
	LeaderEpoch int32 // at Start, or an earlier one of the same folded range
	Start, End  int64
}

// Compaction returns the compaction state of a stream.
func (s *State) Compaction(streamID uint64) Compaction {
	if st := s.streams.get(streamID); st != nil {
		return st.compaction
	}
	return Compaction{}
}

// CompactionLimit returns the offset below which a stream may be compacted: its TrimLimit, or its first hole that no
// operator has accepted.
func (s *State) CompactionLimit(streamID uint64) int64 {
	st := s.streams.get(streamID)
	if st == nil || s.level < LevelElastic {
		return 0
	}
	limit := s.TrimLimit(streamID)
	for _, h := range st.holes {
		if !h.accepted {
			limit = min(limit, h.from)
		}
	}
	return limit
}

// Spans returns the spans of a stream from its log start offset up to offset to.
func (s *State) Spans(streamID uint64, to int64) (spans []Span) {
	st := s.streams.get(streamID)
	if st == nil || to <= st.logStart {
		return nil
	}
	for _, r := range st.ranges {
		for i, x := range r.refs.all() {
			if x.start >= to {
				return spans
			}
			if i == 0 || r.refs.at(i-1).end != x.start {
				spans = append(spans, Span{LeaderEpoch: x.epoch, Start: max(x.start, st.logStart)})
			}
			spans[len(spans)-1].End = min(x.end, to)
		}
	}
	return spans
}

func (c Compaction) export() *metadatapb.CompactionState {
	if c.Version == 0 {
		return nil
	}
	p := &metadatapb.CompactionState{Version: c.Version, Cleaned: c.Cleaned, CleanBytes: c.CleanBytes}
	for _, m := range c.Marks {
		p.Marks = append(p.Marks, &metadatapb.TombstoneMark{End: m.End, WallMs: m.WallMs})
	}
	return p
}

func (s *State) importCompactions(p *metadatapb.Snapshot) bool {
	for _, x := range p.GetStreams() {
		y := x.GetCompaction()
		if y == nil {
			continue
		}
		c := Compaction{Version: y.GetVersion(), Cleaned: y.GetCleaned(), CleanBytes: y.GetCleanBytes()}
		for _, m := range y.GetMarks() {
			c.Marks = append(c.Marks, TombstoneMark{End: m.GetEnd(), WallMs: m.GetWallMs()})
		}
		if s.level < LevelElastic || c.Version == 0 || len(c.Marks) > maxTombstoneMarks ||
			slices.ContainsFunc(c.Marks, func(m TombstoneMark) bool { return m.End > c.Cleaned }) {
			return false
		}
		s.streams.get(x.GetId()).compaction = c
	}
	return true
}
