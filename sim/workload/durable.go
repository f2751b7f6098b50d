package workload

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// durableSet knows, for every value, when its token was first on synced media or in a completed put. It is told by
// the simulated disk and store, not by the broker.
type durableSet struct {
	since map[int32][]host.Time // by client and sequence; 0 = never
	n     int                   // that are durable
	edge  map[string][]byte     // by file: the bytes just before the next write, should a token span two
	first func(check.Value)     // is called with each that becomes durable; nil = nobody wants to know
	// writes counts, for the values that are its keys, how often each has become durable.
	writes map[check.Value]int
}

func newDurableSet() *durableSet {
	return &durableSet{since: map[int32][]host.Time{}, edge: map[string][]byte{}, writes: map[check.Value]int{}}
}

// at returns when the value was first durable, 0 for never.
func (s *durableSet) at(v check.Value) host.Time {
	list := s.since[int32(v>>32)]
	if i := int(uint32(v)); i < len(list) {
		return list[i]
	}
	return 0
}

func (s *durableSet) add(v check.Value, now host.Time) {
	if _, counted := s.writes[v]; counted {
		s.writes[v]++
	}
	if s.at(v) != 0 {
		return
	}
	client, i := int32(v>>32), int(uint32(v))
	list := s.since[client]
	for len(list) <= i {
		list = append(roomFor(list, 1), 0)
	}
	list[i] = max(1, now)
	s.since[client] = list
	s.n++
	if s.first != nil {
		s.first(v)
	}
}

// scan adds the values whose tokens lie in b.
func (s *durableSet) scan(b []byte, now host.Time) {
	for v := range tokens(b) {
		s.add(v, now)
	}
}

// scanFile is scan for a whole file. In a ring a token may begin at its end and go on at its beginning.
func (s *durableSet) scanFile(b []byte, now host.Time) {
	s.scan(b, now)
	if ring := ringIn(b); len(ring) >= tokenBytes {
		s.scan(slices.Concat(ring[len(ring)-tokenBytes+1:], ring[:tokenBytes-1]), now)
	}
}

// ringIn returns the ring in the file of a WAL, nil if neither of its superblocks is there.
func ringIn(file []byte) []byte {
	for _, slot := range []int{0, len(file) - ringBlock} {
		if slot < 0 || len(file) < slot+ringBlock || !bytes.HasPrefix(file[slot:], []byte(ringMagic)) {
			continue
		}
		capacity := binary.LittleEndian.Uint64(file[slot+slotCapacity:])
		if capacity < uint64(len(file)) {
			margin := (len(file) - int(capacity)) / 2
			return file[margin : margin+int(capacity)]
		}
	}
	return nil
}

// slotCapacity is where a superblock has the ring's capacity.
const slotCapacity = 104

// scanWrite is scan for a write to a file whose writes may split a token between them, as a ring's does
// where it wraps.
func (s *durableSet) scanWrite(file string, b []byte, now host.Time) {
	joined := append(s.edge[file], b[:min(len(b), tokenBytes-1)]...)
	s.scan(joined, now)
	s.scan(b, now)
	s.edge[file] = append(joined[:0], b[max(0, len(b)-tokenBytes+1):]...)
}

// acknowledged is called when a client hears that its batch is in the log: it must be durable then.
func (r *run) acknowledged(op *check.Op) {
	r.audits.Acked(op)
	r.planTailLoss()
	for _, v := range op.Values {
		at := r.durable.at(v)
		if at == 0 {
			r.fail(oracleAcked, "%s of %s at offset %d was acknowledged but is not durable", v, op.Partition,
				op.Offset)
		}
		if r.usurped > 0 && at > r.usurped {
			r.fail(oracleFenced, "%s of %s at offset %d was acknowledged: durable at %v, the WAL was taken over at %v", v,
				op.Partition, op.Offset, at.Sub(0), r.usurped.Sub(0))
		}
	}
}

// vouched is called when a client hears what only the holder of the WAL knows: where a log ends, what a group has
// committed. Whoever took the WAL over before it was asked may have moved on since (PROTOCOL rule 28).
func (r *run) vouched(op *check.Op) {
	if r.usurped > 0 && op.Call > int64(r.usurped) {
		r.fail(oracleFenced, "%s of %s was asked for at %v and answered with %d: the WAL was taken over at %v", op.Kind,
			op.Partition, host.Time(op.Call).Sub(0), op.Offset, r.usurped.Sub(0))
	}
}

// list returns everything that was ever durable, by client and sequence.
func (s *durableSet) list() []check.Durable {
	list := slices.Grow([]check.Durable(nil), s.n)
	for _, client := range slices.Sorted(maps.Keys(s.since)) {
		for seq, at := range s.since[client] {
			if at > 0 {
				list = append(list, check.Durable{Value: check.ValueOf(client, uint32(seq)), At: int64(at)})
			}
		}
	}
	return list
}
