package replica

import (
	"fmt"
	"math"
	"sort"

	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal/stream"
)

// remains is what can still be read of an offline partition: everything below its first hole, a range of offsets that
// is recorded as unreadable (rule 38). The partition accepts no appends. A read at or past the hole gets an error and
// never an empty response, which a consumer would take for the end of the log.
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

// remains returns what can still be read of partition n. It is nil unless the partition is offline and has records
// below its hole.
func (t *Topic) remains(n int32) *remains {
	if n < 0 || int(n) >= len(t.Partitions) || t.Coordinator {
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
	id := stream.ID(t.Partitions[want.Partition].stream)
	read, err := f.readRecords(t.Name, id, want, r.end)
	if read != nil && read.Bytes == 0 && !want.Strict { // the offset is below the hole, but has no record
		//guard:stays Release a read without entries holds no memory, so it only saves the allocation of the next
		read.Release()
		return ErrStorage
	}
	out.Records = read
	if want.Committed && read != nil {
		return f.resolveRemains(remainsKey{id, r.end}, out)
	}
	return err
}

// remainsCached is the size of a generation of the cache of remainsState.
const remainsCached = 256

// remainsKey names the state of a stream at its hole.
type remainsKey struct {
	id  stream.ID
	end int64
}

// remainsState is what is known about the transactions below a hole.
type remainsState struct {
	lastStable int64
	aborts     partition.AbortIndex
}

func (ps *Partitions) readRemainsState(sc *host.Scope, key remainsKey) (*remainsState, error) {
	snapshot, err := ps.storage.Engine.StateAt(sc, key.id, math.MaxInt32, key.end)
	if err != nil {
		return nil, err
	}
	state, err := partition.Restore(snapshot)
	if err != nil {
		return nil, fmt.Errorf("stream %d at offset %d: %w", key.id, key.end, err)
	}
	return &remainsState{state.LastStable(), state.Aborts()}, nil
}

// resolveRemains is resolveAborts for an offline partition. Its records end at the first transaction whose marker is
// not below the hole.
func (f *Fetch) resolveRemains(key remainsKey, out *ReadResult) error {
	chunks := out.Records.Chunks
	keep := firstTransactional(chunks)
	if keep == len(chunks) {
		return nil
	}
	state, err := f.consumer.ps.remains.get(key, f.consumer)
	if state == nil {
		return f.cutUnresolved(out, keep, err)
	}
	out.LastStable, f.aborts = max(state.lastStable, out.LogStart), state.aborts
	keep = sort.Search(len(chunks), func(i int) bool { return chunks[i].Base >= state.lastStable })
	f.cutRead(out, keep)
	if keep == 0 {
		return ErrStorage
	}
	return f.resolveAborts(key.id, out)
}

// ReadOnly reports whether partition n is offline but has records below its hole, which any broker can read.
func (t *Topic) ReadOnly(n int32) bool { return t.remains(n) != nil }
