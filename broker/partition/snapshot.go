package partition

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"iter"
	"slices"
)

// The layout is drawn in docs/internals/format/partition-state.md.
const (
	stateMagic         = "wPST"
	stateVersion       = 1
	stateVersionTxn    = 2 // written only if the state has something that version 1 cannot hold
	stateVersionExpiry = 3 // written only once a producer has expired at feature level 6
	expiredSize        = 2 * 8
	stateFixed         = 4 + 1 + 3 + 3*8 + 3*4 // magic, version, zero, offsets, counts
	epochSize          = 4 + 8
	producerFixed      = 8 + 2 + 1 + 1 + 4*8 + 4
	appendedSize       = 4 + 4 + 8 + 8
	abortedSize        = 1 + abortSpanSize
	crcSize            = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// version is the lowest format version that holds the state with these producers. Brokers below the feature level of
// transactions read only version 1.
func (s *State) version(list iter.Seq[*producer]) byte {
	switch {
	case s.producers.expired.last != noOffset:
		return stateVersionExpiry
	case s.aborts.size() > 0:
		return stateVersionTxn
	}
	for p := range list {
		if p.transactional() {
			return stateVersionTxn
		}
	}
	return stateVersion
}

// snapshotSize estimates the size of a snapshot of s with the producers of t.
func (s *State) snapshotSize(t *producers) int {
	n := t.count()
	windows := int(t.memory-int64(len(t.byID))*producerBytes)/windowBytes + t.packed.windows
	return stateFixed + expiredSize + epochSize*len(s.epochs) + abortedSize*s.aborts.size() + crcSize +
		(producerFixed+appendedSize)*n + (window-1)*appendedSize*windows
}

// Snapshot encodes the state. Equal states give equal bytes.
func (s *State) Snapshot() []byte {
	return s.encode(s.producers.list(s.end), s.snapshotSize(&s.producers))
}

// encode writes the state with the given producers, which are sorted by last offset.
func (s *State) encode(list iter.Seq[*producer], size int) []byte {
	be := binary.BigEndian
	p := append(make([]byte, 0, size), stateMagic...)
	version := s.version(list)
	p = append(p, version, 0, 0, 0)
	p = be.AppendUint64(p, uint64(s.end))
	p = be.AppendUint64(p, uint64(s.maxTimestamp))
	p = be.AppendUint64(p, uint64(s.maxTimestampBase))
	p = be.AppendUint32(p, uint32(len(s.epochs)))
	countAt := len(p)
	p = be.AppendUint32(p, 0)
	p = be.AppendUint32(p, uint32(s.aborts.size()))
	if version == stateVersionExpiry {
		p = be.AppendUint64(p, uint64(s.producers.expired.last))
		p = be.AppendUint64(p, uint64(s.producers.expired.markedID))
	}
	for _, e := range s.epochs {
		p = be.AppendUint32(p, uint32(e.Epoch))
		p = be.AppendUint64(p, uint64(e.Start))
	}
	var count uint32
	for x := range list {
		p = x.encode(p, version)
		count++
	}
	be.PutUint32(p[countAt:], count)
	for level, spans := range s.aborts.levels() {
		for _, span := range spans {
			p = span.encode(append(p, byte(level)))
		}
	}
	return be.AppendUint32(p, crc32.Checksum(p, castagnoli))
}

func (x *producer) encode(p []byte, version byte) []byte {
	be := binary.BigEndian
	p = be.AppendUint64(p, uint64(x.id))
	p = be.AppendUint16(p, uint16(x.epoch))
	if p = append(p, byte(len(x.batches)), 0); x.inDoubt {
		p[len(p)-1] = 1
	}
	for _, v := range [...]int64{x.last, x.timestamp, x.marker, x.txnFirst} {
		p = be.AppendUint64(p, uint64(v))
	}
	if version >= stateVersionTxn {
		p = be.AppendUint32(p, uint32(x.coordinator))
	}
	for _, a := range x.batches {
		p = be.AppendUint32(p, uint32(a.sequence))
		p = be.AppendUint32(p, uint32(a.count))
		p = be.AppendUint64(p, uint64(a.base))
		p = be.AppendUint64(p, uint64(a.timestamp))
	}
	return p
}

// Restore decodes a snapshot. It accepts exactly what Snapshot writes.
func Restore(p []byte) (*State, error) {
	if len(p) < stateFixed+crcSize || string(p[:4]) != stateMagic {
		return nil, fmt.Errorf("restore state of %d bytes: no header: %w", len(p), ErrStateDamaged)
	}
	if p[4] < stateVersion || p[4] > stateVersionExpiry {
		return nil, fmt.Errorf("restore state of version %d, want 1 to 3: %w", p[4], ErrStateVersion)
	}
	body := p[:len(p)-crcSize]
	if got, want := crc32.Checksum(body, castagnoli), binary.BigEndian.Uint32(p[len(body):]); got != want {
		return nil, fmt.Errorf("restore state: stored CRC %08x, computed %08x: %w", want, got, ErrStateDamaged)
	}
	r := reader{p: body[5:]}
	s := NewState()
	r.check(r.u8() == 0 && r.u8() == 0 && r.u8() == 0)
	s.end, s.maxTimestamp, s.maxTimestampBase = r.i64(), r.i64(), r.i64()
	r.check(s.end >= 0 && s.maxTimestamp >= -1 && s.maxTimestampBase >= noOffset && s.maxTimestampBase < s.end)
	epochs, prods, aborted := r.i32(), r.i32(), r.i32()
	if p[4] == stateVersionExpiry {
		x := expired{r.i64(), r.i64()}
		r.check(x.last >= 0 && x.last < s.end && x.markedID >= -1)
		s.producers.expired = x
	}
	r.epochs(s, epochs)
	r.producers(s, prods, p[4])
	r.aborts(s, aborted)
	r.check(len(r.p) == 0 && epochs >= 0 && prods >= 0 && aborted >= 0 && s.version(s.producers.list(s.end)) == p[4])
	if r.bad {
		return nil, fmt.Errorf("restore state at offset %d: inconsistent fields: %w", s.end, ErrStateDamaged)
	}
	return s, nil
}

// reader takes fields from p; after the first failure bad is set and everything reads as zero.
type reader struct {
	p   []byte
	bad bool
}

func (r *reader) check(ok bool) { r.bad = r.bad || !ok }

func (r *reader) take(n int) []byte {
	if r.bad || n > len(r.p) {
		r.bad = true
		return make([]byte, 8)[:n]
	}
	b := r.p[:n]
	r.p = r.p[n:]
	return b
}

func (r *reader) u8() byte   { return r.take(1)[0] }
func (r *reader) i16() int16 { return int16(binary.BigEndian.Uint16(r.take(2))) }
func (r *reader) i32() int32 { return int32(binary.BigEndian.Uint32(r.take(4))) }
func (r *reader) i64() int64 { return int64(binary.BigEndian.Uint64(r.take(8))) }

func (r *reader) epochs(s *State, n int32) {
	last := EpochStart{-1, -1}
	r.check(n <= MaxEpochs)
	for i := int32(0); i < n && !r.bad; i++ {
		e := EpochStart{r.i32(), r.i64()}
		r.check(e.Epoch > last.Epoch && e.Start > last.Start && e.Start < s.end)
		s.epochs = append(s.epochs, e)
		last = e
	}
}

func (r *reader) producers(s *State, n int32, version byte) {
	last := int64(-1)
	for i := int32(0); i < n && !r.bad; i++ {
		x := &producer{id: r.i64(), epoch: r.i16(), coordinator: -1}
		batches, flags := r.u8(), r.u8()
		x.last, x.timestamp, x.marker, x.txnFirst = r.i64(), r.i64(), r.i64(), r.i64()
		x.inDoubt = flags == 1
		if version >= stateVersionTxn {
			x.coordinator = r.i32()
		}
		r.check(batches <= window && (flags == 0 || x.inDoubt && x.txnFirst != noOffset))
		r.check(x.marker >= -1 && x.coordinator >= -1)
		x.batches = make([]appended, min(batches, window))
		for k := range x.batches {
			x.batches[k] = appended{r.i32(), r.i32(), r.i64(), r.i64()}
			r.check(x.batches[k].valid(x.last))
		}
		r.check(x.id >= 0 && x.epoch >= 0 && x.last > last && x.last < s.end)
		r.check(x.txnFirst >= noOffset && x.txnFirst <= x.last && s.producers.byID[x.id] == nil)
		if r.bad {
			return
		}
		last = x.last
		s.producers.add(x)
		if x.txnFirst != noOffset {
			i, taken := slices.BinarySearch(s.producers.open, x.txnFirst)
			r.check(!taken)
			s.producers.open = slices.Insert(s.producers.open, i, x.txnFirst)
		}
	}
}

func (r *reader) aborts(s *State, n int32) {
	for previous := 0; n > 0 && !r.bad; n-- {
		level := int(r.u8())
		if r.check(previous <= level && level < abortLevels); r.bad {
			return
		}
		spans := r.abortSpan(s.aborts.levels()[level])
		added := spans[len(spans)-1]
		r.check(added.Last < s.end && (level == 0 || added.Last < added.Ref && added.Ref < s.end))
		s.aborts.setLevel(level, spans)
		previous = level
	}
}

// valid reports whether the batch could lie at or below the producer's last offset.
func (a appended) valid(last int64) bool {
	return a.sequence >= 0 && a.count > 0 && a.base >= 0 && a.base <= last-int64(a.count)+1
}
