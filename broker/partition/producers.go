package partition

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// MaxProducers is how many producers a partition remembers in releases without feature level 6. A table of
	// that size may therefore have lost producers without a record of it.
	MaxProducers = 4096
	// window is how many batches of a producer are remembered: clients keep at most five in flight.
	window = 5

	noOffset = -1

	// The memory of a producer with one batch, its map entry included, and what a whole window adds.
	producerBytes = 160
	windowBytes   = 104
)

// appended is one batch of a producer.
type appended struct {
	sequence  int32 // first
	count     int32
	base      int64
	timestamp int64 // the batch's largest
}

func (a appended) lastSequence() int32 { return batch.AddSequence(a.sequence, a.count-1) }

// producer is what the log knows of one producer id.
type producer struct {
	id       int64
	batches  []appended // at most window, oldest first
	last     int64      // offset of its last record or marker
	marker   int64      // ordinal of the last transaction marker applied, -1 if none
	txnFirst int64      // first offset of its open transaction, noOffset if none

	timestamp int64 // from which its expiry counts, in Unix milliseconds; see stamp
	seen      int64 // Clock.Steady when it last wrote, or the partition opened; not in snapshots

	coordinator int32 // epoch in the last marker of a coordinator, -1 if none
	epoch       int16
	inDoubt     bool // offsets were lost while its transaction was open

	older, newer *producer // in the order of last
}

func (p *producer) clone() *producer {
	c := *p
	c.batches, c.older, c.newer = slices.Clone(p.batches), nil, nil
	return &c
}

func (p *producer) memory() int64 {
	if cap(p.batches) > 1 {
		return producerBytes + windowBytes
	}
	return producerBytes
}

// transactional reports whether the producer has begun or ended a transaction.
func (p *producer) transactional() bool { return p.marker >= 0 || p.txnFirst != noOffset }

// newestBatch must not be called without batches.
func (p *producer) newestBatch() appended { return p.batches[len(p.batches)-1] }

// wroteDataLast reports whether the producer's last batch is not a marker.
func (p *producer) wroteDataLast() bool {
	return len(p.batches) > 0 && p.newestBatch().base+int64(p.newestBatch().count) > p.last
}

// lastTimestamp is the timestamp that the producer's last batch or marker carries.
func (p *producer) lastTimestamp() int64 {
	if p.wroteDataLast() {
		return p.newestBatch().timestamp
	}
	return p.timestamp
}

// find returns the remembered batch that b repeats. p may be nil.
func (p *producer) find(b batch.Batch) (appended, bool) {
	if p == nil || p.epoch != b.ProducerEpoch() {
		return appended{}, false
	}
	for _, a := range p.batches {
		if a.sequence == b.BaseSequence() && a.count == b.LastOffsetDelta()+1 {
			return a, true
		}
	}
	return appended{}, false
}

// unknown reports whether the log has none of the producer's sequences: p is nil, or only a fence has restored it.
func (p *producer) unknown() bool {
	return p == nil || len(p.batches) == 0 && p.marker >= 0 && p.coordinator == noCoordinator
}

// admits says whether b, which repeats nothing, may follow. A producer that the log does not know, or
// has forgotten, may begin with any sequence, as in Kafka.
func (p *producer) admits(b batch.Batch) error {
	if p == nil || p.unknown() && b.ProducerEpoch() == p.epoch {
		return nil
	}
	epoch, seq := b.ProducerEpoch(), b.BaseSequence()
	want := int32(0) // of a new epoch, or after a marker
	switch {
	//guard:refuse epoch
	case epoch < p.epoch:
		probe.Hit(probe.PartitionOldEpoch)
		return fmt.Errorf("append for producer %d at epoch %d, last was %d: %w",
			p.id, epoch, p.epoch, ErrProducerEpoch)
	case epoch == p.epoch && len(p.batches) > 0:
		want = batch.AddSequence(p.newestBatch().lastSequence(), 1)
	}
	if seq != want {
		probe.Hit(probe.PartitionGap)
		return fmt.Errorf("append for producer %d epoch %d at sequence %d, want %d: %w",
			p.id, epoch, seq, want, ErrOutOfOrderSequence)
	}
	return nil
}

// resumesAfter reports whether b skips sequences that may lie in a gap which ends at gapEnd. Some clients take an error
// there for fatal. A transactional producer gets it anyway, so that it aborts what has lost records. p may be nil.
func (p *producer) resumesAfter(gapEnd int64, b batch.Batch) bool {
	if p == nil || p.last >= gapEnd || b.Transactional() || b.ProducerEpoch() < p.epoch {
		return false
	}
	if b.ProducerEpoch() > p.epoch || len(p.batches) == 0 {
		return b.BaseSequence() != 0
	}
	skipped := (b.BaseSequence() - p.newestBatch().lastSequence() - 1) & math.MaxInt32
	return skipped > 0 && skipped < math.MaxInt32/2 // sequences wrap
}

// note records a batch that is in the log. It never refuses: the log is right.
func (p *producer) note(b batch.Batch) {
	if b.ProducerEpoch() != p.epoch {
		probe.Hit(probe.PartitionNewEpoch)
		p.batches = p.batches[:0]
	} else if p.admits(b) != nil {
		p.batches = p.batches[:0] // expired, and came back
	}
	p.epoch = b.ProducerEpoch()
	switch n := len(p.batches); {
	case n == window:
		p.batches = slices.Delete(p.batches, 0, 1)
	case n > 0 && cap(p.batches) < window: // short-lived producers never need the whole window
		p.batches = append(make([]appended, 0, window), p.batches...)
	}
	p.batches = append(p.batches, appended{b.BaseSequence(), b.LastOffsetDelta() + 1, b.BaseOffset(), b.MaxTimestamp()})
}

// producers is the table of producers and their order of writing.
type producers struct {
	byID   map[int64]*producer
	peak   int // of len(byID), since that map was made
	oldest *producer
	newest *producer
	memory int64 // of those in byID

	packed       packed // the others
	leftUnpacked int    // the least len(byID) since the latest packing

	open      []int64 // first offsets of the open transactions, ascending
	openLimit int     // MaxOpenTransactions, less in tests
	forgotten int64   // the largest last offset of a producer expired since the state was restored; not in snapshots
	expired   expired

	shadow *State // of the Shadow that shares this table, or nil
}

func newProducers() producers {
	return producers{openLimit: MaxOpenTransactions, forgotten: noOffset, expired: expired{noOffset, -1}}
}

// get returns a producer to read, or nil. Only touch returns one to change.
func (t *producers) get(id int64) *producer {
	if p := t.byID[id]; p != nil {
		return p
	}
	return t.packed.get(id)
}

func (t *producers) count() int { return len(t.byID) + t.packed.count }

// list yields the producers that last wrote below an offset, in that order. Each is valid until the next.
func (t *producers) list(below int64) iter.Seq[*producer] {
	return t.packed.mergedWith(t.listUnpacked(below), below)
}

func (t *producers) listUnpacked(below int64) []*producer {
	list := make([]*producer, 0, len(t.byID))
	for p := t.oldest; p != nil && p.last < below; p = p.newer {
		list = append(list, p)
	}
	return list
}

// note records a data batch.
func (t *producers) note(b batch.Batch) {
	p := t.touch(b)
	before := p.memory()
	p.note(b)
	t.memory += p.memory() - before
	if b.Transactional() && b.Count() > 0 && p.txnFirst == noOffset { // compaction may have emptied it
		p.txnFirst, t.open = b.BaseOffset(), append(t.open, b.BaseOffset())
	}
}

// touch returns the producer of b, which has become the newest.
func (t *producers) touch(b batch.Batch) *producer {
	p := t.unpack(b.ProducerID())
	if p == nil {
		p = &producer{id: b.ProducerID(), epoch: b.ProducerEpoch(), marker: -1, txnFirst: noOffset, coordinator: -1}
		t.add(p)
	} else {
		t.preserve(p)
		t.unlink(p)
		t.link(p)
	}
	p.last, p.timestamp = b.NextOffset()-1, b.MaxTimestamp()
	return p
}

// unpack is get for touch.
func (t *producers) unpack(id int64) *producer {
	if p := t.byID[id]; p != nil {
		return p
	}
	p := t.packed.get(id)
	if p != nil {
		t.packed.remove(p)
		t.add(p)
	}
	return p
}

// preserve gives the shadow its own copy of a shared producer that is about to change.
func (t *producers) preserve(p *producer) {
	if t.shadow != nil && p.last < t.shadow.end {
		t.shadow.producers.add(p.clone())
	}
}

// add makes a producer that the table lacks its newest.
func (t *producers) add(p *producer) {
	if t.byID == nil { // an idle partition needs none
		t.byID = map[int64]*producer{}
	}
	t.byID[p.id] = p
	t.peak = max(t.peak, len(t.byID))
	t.memory += p.memory()
	t.link(p)
}

func (t *producers) remove(p *producer) {
	const shrinkAbove = 64 // a smaller map is not worth replacing
	if t.packed.remove(p) {
		return
	}
	t.unlink(p)
	delete(t.byID, p.id)
	t.leftUnpacked = min(t.leftUnpacked, len(t.byID))
	t.memory -= p.memory()
	if t.peak > shrinkAbove && len(t.byID) < t.peak/4 { // a map never gives memory back
		smaller := make(map[int64]*producer, len(t.byID))
		maps.Copy(smaller, t.byID)
		t.byID, t.peak = smaller, len(smaller)
	}
}

// link makes p the newest.
func (t *producers) link(p *producer) {
	p.older, p.newer = t.newest, nil
	if t.newest != nil {
		t.newest.newer = p
	} else {
		t.oldest = p
	}
	t.newest = p
}

func (t *producers) unlink(p *producer) {
	if p.older != nil {
		p.older.newer = p.newer
	} else {
		t.oldest = p.newer
	}
	if p.newer != nil {
		p.newer.older = p.older
	} else {
		t.newest = p.older
	}
	p.older, p.newer = nil, nil
}

// Producer describes a producer for tools.
type Producer struct {
	ID            int64
	Epoch         int16
	LastSequence  int32 // -1 if none is remembered
	LastOffset    int64
	LastTimestamp int64 // Unix milliseconds
	TxnFirst      int64 // first offset of its open transaction, -1 if none
	// CoordinatorEpoch is that of its last marker, -1 if none.
	CoordinatorEpoch int32
}

// Producers lists the producers remembered, the one that wrote longest ago first.
func (s *State) Producers() []Producer {
	out := make([]Producer, 0, s.producers.count())
	for p := range s.producers.list(s.end) {
		seq := int32(-1)
		if len(p.batches) > 0 {
			seq = p.newestBatch().lastSequence()
		}
		out = append(out, Producer{p.id, p.epoch, seq, p.last, p.lastTimestamp(), p.txnFirst, p.coordinator})
	}
	return out
}
