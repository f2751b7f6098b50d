package fsck

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
)

// A partition's state, as docs/internals/format/partition-state.md draws it.
const (
	stateMagic    = "wPST"
	producersMax  = 4096
	epochsMax     = 1024
	windowBatches = 5
)

// partState is a partition's state at an offset.
type partState struct {
	end       int64
	stamp     int64
	stampBase int64
	expired   int64 // producers whose last offset is not above it may have expired; -1 if none has
	epochs    []epochStart
	producers []producerState
	aborts    [abortLevels][]abortSpan
}

type epochStart struct {
	epoch int32
	start int64
}

// producerState is what a state remembers of a producer.
type producerState struct {
	id      int64
	epoch   int16
	last    int64
	batches []batchInfo // oldest first; sequence, count, base and stamp

	lastStamp   int64 // of its last batch or marker; only a tracker knows it
	markerAt    int64 // offset of the last marker; only a tracker knows it
	ordinal     int64 // of the last marker; -1
	coordinator int32 // epoch in that marker; -1
	open        int64 // first offset of its open transaction; -1
}

// decodeState reads a partition's state.
func decodeState(p []byte) (*partState, error) {
	if len(p) < 8+4 || string(p[:4]) != stateMagic {
		return nil, fmt.Errorf("it does not begin with %s", stateMagic)
	}
	if p[4] < 1 || p[4] > 3 {
		return nil, fmt.Errorf("it has version %d, this build supports 1 to 3", p[4])
	}
	body := p[:len(p)-4]
	if crc(body) != binary.BigEndian.Uint32(p[len(body):]) {
		return nil, fmt.Errorf("its checksum is wrong")
	}
	r := &fields{p: body[5:], order: binary.BigEndian}
	if !blank(r.take(3)) {
		r.bad = true
	}
	s := &partState{end: r.i64(), stamp: r.i64(), stampBase: r.i64(), expired: -1}
	ne, np, na := r.u32(), r.u32(), r.u32()
	if p[4] == 3 {
		s.expired = r.i64()
		highestID := r.i64()
		r.bad = r.bad || s.expired < 0 || s.expired >= s.end || highestID < -1
	}
	r.bad = r.bad || ne > epochsMax || s.end < 0 || s.stampBase >= s.end || s.stampBase < -1
	for i := uint32(0); i < ne && !r.bad; i++ {
		e := epochStart{r.i32(), r.i64()}
		n := len(s.epochs)
		r.bad = r.bad || n > 0 && (e.epoch <= s.epochs[n-1].epoch || e.start <= s.epochs[n-1].start) ||
			e.start >= s.end
		s.epochs = append(s.epochs, e)
	}
	for i := uint32(0); i < np && !r.bad; i++ {
		x := r.producer(p[4])
		n := len(s.producers)
		r.bad = r.bad || n > 0 && x.last <= s.producers[n-1].last || x.last >= s.end
		s.producers = append(s.producers, x)
	}
	r.bad = r.bad || p[4] == 1 && na > 0
	r.abortIndex(s, na)
	if r.bad || len(r.p) > 0 {
		return nil, fmt.Errorf("its %d bytes for offset %d are inconsistent", len(p), s.end)
	}
	return s, nil
}

func (r *fields) producer(version byte) producerState {
	x := producerState{id: r.i64(), epoch: int16(r.u16()), coordinator: -1}
	n := int(r.u8())
	flags := r.u8()
	x.last = r.i64()
	r.take(8) // timestamp
	if x.ordinal, x.open = r.i64(), r.i64(); version > 1 {
		x.coordinator = r.i32()
	}
	r.bad = r.bad || n > windowBatches || flags > 1 || flags == 1 && x.open < 0 || x.open < -1 || x.open > x.last ||
		x.ordinal < -1 || version == 1 && (x.ordinal >= 0 || x.open >= 0)
	if n > 0 && n <= windowBatches {
		x.batches = make([]batchInfo, 0, n)
	}
	for range n {
		b := batchInfo{producer: x.id, pepoch: x.epoch}
		b.sequence, b.count, b.base, b.stamp = r.i32(), r.i32(), r.i64(), r.i64()
		x.batches = append(x.batches, b)
	}
	return x
}

// tracker follows the batches of a partition's log: what a state at the offset it has reached must remember.
type tracker struct {
	whole     bool // nothing below was missed
	producers map[int64]*producerState
	epochs    []epochStart
	stamp     int64
	stampBase int64
	aborts    abortTracker
}

func newTracker(whole bool) *tracker {
	return &tracker{whole: whole, producers: map[int64]*producerState{}, stamp: -1, stampBase: -1}
}

// add takes the next batch. It returns why the batch may not stand here, or "".
func (t *tracker) add(b *batchInfo, epoch int32) string {
	if n := len(t.epochs); n == 0 || t.epochs[n-1].epoch < epoch {
		t.epochs = append(t.epochs, epochStart{epoch, b.base})
	}
	if b.stamp > t.stamp {
		t.stamp, t.stampBase = b.stamp, b.base
	}
	if b.producer == noProducer || b.control && b.marker == nil {
		return ""
	}
	p := t.producers[b.producer]
	if p == nil {
		p = &producerState{id: b.producer, epoch: b.pepoch, ordinal: -1, coordinator: -1, open: -1}
		t.producers[b.producer] = p
	}
	p.lastStamp = b.stamp
	if b.control {
		return t.addMarker(p, b)
	}
	why := cmp.Or(p.judge(b), p.judgeTransaction(b))
	if b.txn && p.open < 0 {
		p.open = b.base
	}
	if p.epoch != b.pepoch || why != "" {
		p.batches = nil
	}
	if p.epoch, p.last = b.pepoch, b.end()-1; len(p.batches) == windowBatches {
		copy(p.batches, p.batches[1:])
		p.batches = p.batches[:windowBatches-1]
	}
	p.batches = append(p.batches, *b)
	return why
}

// judge says why b may not follow what p wrote before.
func (p *producerState) judge(b *batchInfo) string {
	n := len(p.batches)
	if n == 0 {
		return ""
	}
	last := &p.batches[n-1]
	switch {
	case b.pepoch < p.epoch:
		return fmt.Sprintf("producer %d wrote at epoch %d after epoch %d", p.id, b.pepoch, p.epoch)
	case b.pepoch > p.epoch && b.sequence != 0:
		return fmt.Sprintf("producer %d begins epoch %d with sequence %d", p.id, b.pepoch, b.sequence)
	case b.pepoch > p.epoch || b.sequence == last.next():
		return ""
	}
	for i := range p.batches {
		if x := &p.batches[i]; x.sequence == b.sequence && x.count == b.count {
			return fmt.Sprintf("producer %d's batch with sequence %d is duplicated at offset %d", p.id, b.sequence, x.base)
		}
	}
	return fmt.Sprintf("producer %d wrote sequence %d after %d records from sequence %d on", p.id, b.sequence,
		last.count, last.sequence)
}

// differs says what of the log a state at this offset has forgotten or has otherwise, "" if nothing.
func (t *tracker) differs(s *partState) string {
	if why := t.aborts.differs(s, t.whole); why != "" {
		return why
	}
	if len(s.producers) >= producersMax || len(t.producers) >= producersMax {
		return "" // the oldest were forgotten, and rightly
	}
	found := map[int64]*producerState{}
	for i := range s.producers {
		found[s.producers[i].id] = &s.producers[i]
	}
	for _, id := range slices.Sorted(maps.Keys(t.producers)) {
		if why := t.producers[id].missingSince(s.expired, found[id], t.whole); why != "" {
			return why
		}
	}
	switch {
	case t.whole && len(t.producers) < len(s.producers):
		return fmt.Sprintf("it tracks %d producers, the log has %d", len(s.producers), len(t.producers))
	case s.stamp < t.stamp || t.whole && (s.stamp != t.stamp || s.stampBase != t.stampBase):
		return fmt.Sprintf("its largest timestamp is %d at offset %d, the log has %d at %d", s.stamp, s.stampBase,
			t.stamp, t.stampBase)
	}
	return t.epochsDiffer(s)
}

func (t *tracker) epochsDiffer(s *partState) string {
	n := len(t.epochs)
	if n > len(s.epochs) && len(s.epochs) < epochsMax || t.whole && n != len(s.epochs) && n <= epochsMax {
		return fmt.Sprintf("it tracks %d leader epochs, the log has %d", len(s.epochs), n)
	}
	for i := 1; i <= min(n, len(s.epochs)); i++ {
		a, b := t.epochs[n-i], s.epochs[len(s.epochs)-i]
		if a.epoch != b.epoch || a.start != b.start && (i < n || t.whole) {
			return fmt.Sprintf("it has leader epoch %d from offset %d, the log epoch %d from %d", b.epoch, b.start,
				a.epoch,
				a.start)
		}
	}
	return ""
}

// missingSince is missingIn for a state that may have forgotten what was written up to offset expired.
func (p *producerState) missingSince(expired int64, s *producerState, whole bool) string {
	if expired < 0 {
		return p.missingIn(s, whole)
	}
	if s == nil && p.last <= expired && p.open < 0 {
		return ""
	}
	kept := *p
	kept.batches = slices.DeleteFunc(slices.Clone(p.batches), func(b batchInfo) bool { return b.base <= expired })
	if p.markerAt <= expired {
		kept.ordinal = -1
	}
	return kept.missingIn(s, false)
}

// missingIn says what of p another memory of it lacks.
func (p *producerState) missingIn(s *producerState, whole bool) string {
	switch {
	case s == nil:
		return fmt.Sprintf("it is missing producer %d, which wrote offset %d", p.id, p.last)
	case s.epoch != p.epoch || s.last != p.last:
		return fmt.Sprintf("it tracks producer %d at epoch %d and offset %d, the log has epoch %d and offset %d",
			p.id, s.epoch, s.last, p.epoch, p.last)
	case len(s.batches) < len(p.batches) || whole && len(s.batches) != len(p.batches):
		return fmt.Sprintf("it tracks %d batches of producer %d, the log has %d", len(s.batches), p.id,
			len(p.batches))
	}
	for i := 1; i <= len(p.batches); i++ {
		a, b := &p.batches[len(p.batches)-i], &s.batches[len(s.batches)-i]
		if a.sequence != b.sequence || a.count != b.count || a.base != b.base || a.stamp != b.stamp {
			return fmt.Sprintf("it tracks sequence %d of producer %d at offset %d, the log has sequence %d at %d",
				b.sequence, p.id, b.base, a.sequence, a.base)
		}
	}
	return p.transactionDiffers(s, whole)
}

// repeatOf describes a producer's last write, in case its next one breaks the order.
func (t *tracker) repeatOf(id int64) repeat {
	if p := t.producers[id]; p != nil {
		return repeat{after: p.last, idleSince: p.lastStamp, mayExpire: p.open < 0}
	}
	return repeat{after: -1}
}

// full reports whether no producer can have been forgotten for want of room.
func (t *tracker) full() bool { return len(t.producers) < producersMax }

// skip goes on behind offsets that cannot be read: what was written there is not known.
func (t *tracker) skip() {
	t.whole, t.epochs, t.aborts = false, nil, abortTracker{}
	clear(t.producers)
}
