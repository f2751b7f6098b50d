package node

import (
	"math"

	"github.com/weirmq/weir/controller/metadata"
)

// recordsPerByteMax bounds the records in one byte of a validated batch. A record takes at least 7 bytes, and the best
// ratio of any codec is that of zstd, whose blocks take at least 4 bytes for at most 128 KiB. That makes 4,682.
const recordsPerByteMax = 1 << 13

// nextAfter returns an offset above all that a hole without a known end may have had (rule 39).
func nextAfter(s *metadata.State, st *metadata.Stream, h metadata.Hole) int64 {
	byHeaders := pastLost(h.From, lostBytes(s, h))
	topic, _ := s.Topic(st.Topic)
	// A batch can have more offsets than records if it was imported, or if the broker was of version 0.1.0, which
	// believed the count in its header.
	if metadata.Importing(topic.Import) || s.Level() == metadata.LevelBase {
		return byHeaders
	}
	from := h.From
	if ends := topic.Import.GetEnds(); int(st.Partition) < len(ends) { // the last imported batches may be among the lost
		from = max(from, ends[st.Partition])
	}
	w, _ := s.WAL(h.WAL)
	return min(byHeaders, pastRecords(from, w.Capacity))
}

// pastRecords is past every offset that the validated batches in a WAL can have covered from one on.
func pastRecords(from int64, capacity uint64) int64 {
	if capacity == 0 || capacity > uint64(math.MaxInt64-from)/recordsPerByteMax { // unknown, or it would overflow
		return math.MaxInt64
	}
	return from + int64(capacity*recordsPerByteMax)
}
