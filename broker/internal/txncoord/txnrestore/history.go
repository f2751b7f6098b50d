package txnrestore

import (
	"maps"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/partition"
)

// This file collects what the surviving logs say about each producer. An ordinal numbers the transactions of one
// producer id. A marker is the commit or abort record that ends a transaction on one participant. A gap is a range of
// offsets that a log has lost.

// participant is a record partition, or a partition of the offsets topic.
type participant struct {
	id        txn.Partition
	name      string
	offsets   bool // it is of the offsets topic, which stores the exact ordinals of its open transactions
	truncated bool // it may have lost its last records
	holed     bool // its state includes records that it has lost, so a marker does not prove that they are there
}

// progress is a producer's last marker on one participant, and its open transaction there, if it has one.
type progress struct {
	*participant
	partition.LastMarker
	open *partition.OpenTransaction
}

type outcome uint8

const (
	undecided outcome = iota
	unclear           // decided, but its marker could not be read
	committed
	aborted
)

// transaction is what the transaction log and the markers tell about one transaction.
type transaction struct {
	ordinal    int64
	outcome    outcome
	epoch      int16 // of its records, or -1
	bumps      bool  // its end raised the epoch, so that no other transaction has records of that epoch
	atMs       int64 // when it began or, if that is unknown, when it ended
	partitions map[txn.Partition]bool
	fromStart  bool // the transaction log has every record of it so far
	recorded   bool // the transaction log has its decision
}

// listed reports whether t.partitions is complete.
func (t *transaction) listed() bool { return t.fromStart && t.recorded }

// producer is everything that the surviving logs say about one producer id.
type producer struct {
	id              int64
	transactionalID string
	entry           *txn.Entry      // nil if no coordinator has the producer id
	decided         int64           // the highest ordinal that the coordinator has decided
	epochAfter      map[int16]int64 // by epoch: the ordinal after which Init issued it
	transactions    map[int64]*transaction
	progress        map[txn.Partition]*progress
	order           []*progress // by stream
}

// history collects the producers.
type history struct {
	producers    map[int64]*producer
	participants map[txn.Partition]*participant
	newestMs     int64 // of any marker or coordinator record
	holed        bool  // the transaction log has lost records before its last ones
}

func newHistory() *history {
	return &history{producers: map[int64]*producer{}, participants: map[txn.Partition]*participant{}}
}

func (h *history) producer(id int64) *producer {
	if h.producers[id] == nil {
		h.producers[id] = &producer{
			id: id, epochAfter: map[int16]int64{}, transactions: map[int64]*transaction{},
			progress: map[txn.Partition]*progress{},
		}
	}
	return h.producers[id]
}

func (h *history) sorted() (list []*producer) {
	for _, id := range slices.Sorted(maps.Keys(h.producers)) {
		list = append(list, h.producers[id])
	}
	return list
}

func (p *producer) transaction(ordinal int64) *transaction {
	if p.transactions[ordinal] == nil {
		p.transactions[ordinal] = &transaction{ordinal: ordinal, epoch: -1, partitions: map[txn.Partition]bool{}}
	}
	return p.transactions[ordinal]
}

func (p *producer) sorted() (list []*transaction) {
	for _, ordinal := range slices.Sorted(maps.Keys(p.transactions)) {
		list = append(list, p.transactions[ordinal])
	}
	return list
}

// addLog adds consecutive records of a partition of the transaction log. Records before them may be missing.
func (h *history) addLog(records []txn.Entry) {
	begun := map[*transaction]bool{}
	for i := range records {
		e := &records[i]
		t := h.addRecord(e)
		if t == nil {
			continue
		}
		// The first record of a transaction is written at its start time.
		begun[t] = begun[t] || e.Status == txn.Ongoing && e.UpdateMs == e.StartMs
		t.fromStart = begun[t]
	}
}

// addEntry adds the final state of a transactional id.
func (h *history) addEntry(e *txn.Entry) {
	if e.Earlier != nil {
		h.addEntry(e.Earlier)
	}
	if t := h.addRecord(e); t != nil && len(e.Partitions) > 0 {
		t.fromStart = true
	}
	h.producer(e.Producer.ID).entry = new(*e)
}

// addRecord returns the transaction that e tells about, or nil.
func (h *history) addRecord(e *txn.Entry) *transaction {
	if e.Status == txn.Dead {
		return nil
	}
	p := h.producer(e.Producer.ID)
	p.transactionalID, p.decided, h.newestMs = e.ID, e.Ordinal, max(h.newestMs, e.UpdateMs)
	if e.Status == txn.Empty {
		p.epochAfter[e.Producer.Epoch] = e.Ordinal
	}
	// A CompleteAbort may stand for an abort without partitions, which keeps the ordinal of the transaction before it.
	if e.Status == txn.Empty || e.Status == txn.CompleteAbort {
		return nil
	}
	t := p.transaction(e.Ordinal)
	t.atMs, t.recorded = e.StartMs, e.Status != txn.Ongoing
	for _, x := range e.Partitions {
		t.partitions[x] = true
	}
	switch {
	case e.Status == txn.Ongoing:
		t.epoch, p.decided = e.Producer.Epoch, e.Ordinal-1
	case e.Status == txn.PrepareAbort:
		t.outcome = aborted
	case e.Previous.ID == p.id:
		t.outcome, t.epoch, t.bumps = committed, e.Previous.Epoch, true
	default:
		t.outcome, t.epoch = committed, e.Producer.Epoch
	}
	return t
}

// addParticipant adds the state of a partition.
func (h *history) addParticipant(x *participant, markers []partition.LastMarker, open []partition.OpenTransaction) {
	h.participants[x.id] = x
	at := func(id int64) *progress {
		p := h.producer(id)
		if p.progress[x.id] == nil {
			p.progress[x.id] = &progress{participant: x}
			p.order = append(p.order, p.progress[x.id])
		}
		return p.progress[x.id]
	}
	for _, m := range markers {
		at(m.ProducerID).LastMarker = m
	}
	for i := range open {
		at(open[i].Abort.ProducerID).open = &open[i]
	}
}

// forgottenAfterMs is how much older than the coordinators' newest record a producer's last write must be to conclude
// that they dropped its id in the normal way.
const forgottenAfterMs = 15 * 60 * 1000

// markForgotten notes that the transactions of expired and replaced producer ids were all decided. Without it they
// would look like transactions whose records the coordinator has lost. A producer id without an entry counts as expired
// or replaced if all logs ended at one moment, if its epochs are used up, or if it has no recent marker.
func (h *history) markForgotten(consistent bool) {
	for _, p := range h.sorted() {
		recent, exhausted := false, false
		for _, x := range p.order {
			recent = recent || x.Timestamp > h.newestMs-forgottenAfterMs
			exhausted = exhausted || x.ProducerEpoch == math.MaxInt16
		}
		if p.entry == nil && (consistent || exhausted || !recent) {
			p.decided = max(p.decided, p.lastMarker())
		}
	}
}

// lastMarker returns the highest ordinal of which any participant has a marker, or 0.
func (p *producer) lastMarker() (ordinal int64) {
	for _, x := range p.order {
		ordinal = max(ordinal, x.Ordinal)
	}
	return ordinal
}

// aheadOfCoordinators finds the markers whose decisions the transaction log lacks. For each participant with such a
// marker, it maps the producer id to the first ordinal that the log has not decided. It also marks the outcomes of
// those markers' transactions as unclear, until addMarker supplies them.
func (h *history) aheadOfCoordinators() map[txn.Partition]map[int64]int64 {
	ahead := map[txn.Partition]map[int64]int64{}
	for _, p := range h.sorted() {
		for _, x := range p.order {
			if x.Ordinal <= p.decided {
				continue
			}
			if ahead[x.id] == nil {
				ahead[x.id] = map[int64]int64{}
			}
			ahead[x.id][p.id] = p.decided + 1
			t := p.transaction(x.Ordinal)
			t.outcome, t.partitions[x.id] = max(t.outcome, unclear), true
		}
	}
	return ahead
}

// seenMarker is a marker in a participant's log.
type seenMarker struct {
	partition.Marker
	dataEpoch int16 // of the records that it ends, or -1
	atMs      int64
}

// addMarker adds a marker of a transaction whose decision the coordinator has lost.
func (h *history) addMarker(x txn.Partition, m seenMarker) {
	t := h.producer(m.ProducerID).transaction(m.Ordinal)
	t.outcome, t.partitions[x] = aborted, true
	if t.atMs == 0 {
		t.atMs = m.atMs
	}
	t.epoch = max(t.epoch, m.dataEpoch)
	if m.Commit {
		t.outcome, t.bumps = committed, t.epoch >= 0 && m.ProducerEpoch > t.epoch
	}
}
