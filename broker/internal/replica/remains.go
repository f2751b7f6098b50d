package replica

import (
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/stream"
)

// remains is what can still be read of a partition that is offline: everything below its first hole (rule
// 38). Nothing is appended, and nobody learns an end: what lies behind is an error and never an empty answer.
type remains struct {
	logStart int64
	end      int64 // of what can be read; the hole begins there
}

// belowHole returns what lies below the first unaccepted hole of a stream.
func belowHole(st *metadata.Stream) remains {
	r := remains{logStart: st.LogStart, end: -1}
	for i := range st.Holes {
		if h := &st.Holes[i]; !h.Accepted && (r.end < 0 || h.From < r.end) {
			r.end = h.From
		}
	}
	return r
}

// remains returns what is left of partition n, nil unless it is offline and something is.
func (t *Topic) remains(n int32) *remains {
	if n < 0 || int(n) >= len(t.Partitions) || t.Internal {
		return nil
	}
	if ref := &t.Partitions[n]; ref.Offline != "" && ref.remains.end > ref.remains.logStart {
		return &ref.remains
	}
	return nil
}

// readRemains reads a partition that is offline, below its hole.
func (f *Fetch) readRemains(t *Topic, want *ReadRequest, out *ReadResult) error {
	r := t.remains(want.Partition)
	switch {
	case r == nil || want.Offset >= r.end:
		return ErrStorage
	case want.Offset < r.logStart:
		return partition.ErrOffsetOutOfRange
	}
	probe.Hit(probe.BrokerFetchRemains)
	out.HighWatermark, out.LastStable, out.LogStart = r.end, r.end, r.logStart
	if want.NoRecords {
		return nil
	}
	read, err := f.readRecords(t.Name, stream.ID(t.Partitions[want.Partition].stream), want, r.end)
	if read != nil && read.Bytes == 0 && !want.Strict { // below the hole and yet not there
		read.Release()
		return ErrStorage
	}
	if out.Records = read; want.Committed && read != nil {
		for i := range read.Chunks {
			if _, ok := transactionalData(&read.Chunks[i]); ok {
				f.cutRead(out, 0)
				return ErrStorage
			}
		}
	}
	return err
}

// ReadOnly reports whether partition n is offline but has records below its hole, which any broker can read.
func (t *Topic) ReadOnly(n int32) bool { return t.remains(n) != nil }
