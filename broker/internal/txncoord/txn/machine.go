package txn

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/stamp"
)

// Limits.
const (
	MaxIDBytes    = 1<<15 - 1
	MaxPartitions = 1 << 15 // of one transaction
)

// recordPartitions bounds the partitions that one record adds, so that it fits a WAL entry of 64 KiB.
const recordPartitions = 1024

// Now is the time of an event.
type Now struct {
	Time host.Time
	Wall int64 // Unix milliseconds
}

// Request holds what every request has.
type Request struct {
	Now
	ID       string
	Producer Producer
	FreshID  int64 // a producer id that was never used, or -1
	// Reserved lets a new id take some of the room that is kept for the partitions of open transactions.
	Reserved bool
	// MayPipeline lets Add begin a transaction before the previous one is complete. It needs feature level 10.
	MayPipeline bool
}

// Record is an encoded record with its transactional id.
type Record struct {
	ID   string
	Data []byte
}

// Machine coordinates the transactional ids of one partition of the transaction log.
//
// The package comment draws its states and lists what the caller must do. Every change of state goes through write,
// which asserts that it is legal. In particular, a decision to commit or abort is never reversed and a producer's
// epoch never falls, so a fenced producer cannot end or extend its successor's transaction. Package txncoord calls it
// with the mutex of the partition's runtime held.
type Machine struct {
	store     *Store // includes records that are not durable yet, and additions of reserved partitions
	maxBytes  int
	records   []Record
	deadlines map[string]host.Time // when to abort an Ongoing transaction, or to record a completion
	due       host.Time            // no deadline is earlier; 0 if there is none
	clock     stamp.Clock

	freeForNew, freeForGrowth int // see LimitMemory

	Losses       Losses
	interrupting map[string]bool // ids that Complete interrupts
	markerWaits  map[string]bool // see AwaitsMarkers
}

// NewMachine takes over store, whose snapshot it keeps within maxBytes.
func NewMachine(now Now, store *Store, maxBytes int) *Machine {
	m := &Machine{
		store: store, maxBytes: maxBytes, deadlines: map[string]host.Time{}, interrupting: map[string]bool{},
		markerWaits: map[string]bool{},
	}
	m.LimitMemory(math.MaxInt, math.MaxInt)
	for _, e := range store.Entries() {
		if e.Status != Ongoing {
			continue
		}
		m.setDeadline(now, e.ID, e.StartMs, e.TimeoutMs)
		if e.Earlier != nil {
			m.resume(e)
		}
	}
	return m
}

// entryCost is the heap that an id takes beyond what heapOf counts.
const entryCost = 192

// heapOf is the heap for n bytes of a snapshot: in the machine's store, in the durable one, and one and a half times in
// the copy that checkpoints are made from.
func heapOf(n int) int { return n * 7 / 2 }

// Memory estimates the bytes of heap that the partition's state takes, in all its copies.
func (m *Machine) Memory() int { return heapOf(m.store.size) + len(m.store.entries)*entryCost }

// IdleMemory returns how much of Memory an id takes without a transaction.
func IdleMemory(id string) int { return heapOf((&Entry{ID: id}).size()) + entryCost }

// Weigh reports how much of Memory each id takes.
func (m *Machine) Weigh(report func(id string, bytes int)) {
	for _, id := range slices.Sorted(maps.Keys(m.store.entries)) {
		e := m.store.entries[id]
		report(id, heapOf(e.size())+entryCost)
	}
}

// LimitMemory says by how many bytes Memory may grow in the next request, for a new id and for enrolled partitions.
func (m *Machine) LimitMemory(newcomers, growth int) {
	m.freeForNew, m.freeForGrowth = newcomers, growth
}

// TakeRecords returns the records queued since the last call.
func (m *Machine) TakeRecords() (records []Record) {
	records, m.records = m.records, nil
	return records
}

// write queues and applies a record that changes an id to e and adds partitions.
func (m *Machine) write(now Now, e Entry, added ...Partition) {
	old := m.store.Get(e.ID)
	e.Pipelined = e.Pipelined && e.Status.open()
	isLegal := old.mayBecome(&e) && (e.Pipelined || !m.AwaitsMarkers(e.ID))
	if !invariant.Holds(isLegal, invariant.TxnTransition) {
		invariant.Fail(invariant.TxnTransition, "%+v becomes %+v", old, e)
	}
	e.UpdateMs, e.Partitions = now.Wall, added
	e.seen = 0
	data := e.appendTo(make([]byte, 0, recordSize(len(e.ID), len(added))))
	m.records = append(m.records, Record{e.ID, data})
	m.store.apply(e)
}

// Agrees reports whether a store has the same producer, transaction and status for an id as the machine.
func (m *Machine) Agrees(s *Store, id string) bool {
	own, other := m.store.Get(id), s.Get(id)
	if own == nil || other == nil {
		return own == other
	}
	return own.Producer == other.Producer && own.Ordinal == other.Ordinal && own.Status == other.Status
}

// CheckID validates a transactional id.
func CheckID(id string) error {
	if id == "" || len(id) > MaxIDBytes {
		return ErrInvalidID
	}
	return nil
}

// Init is InitProducerId. Without r.Producer it fences the id's producer; with it, it continues that producer at a
// higher epoch (KIP-360). Either way it aborts an open transaction first.
func (m *Machine) Init(r Request, timeoutMs int32) (Producer, error) {
	if timeoutMs <= 0 {
		return NoProducer, ErrTimeoutRange
	}
	m.RecordCompletion(r.Now, r.ID)
	// Unless a case below sets e.Producer, the exhausted epoch makes grant assign a new producer id.
	e := Entry{ID: r.ID, Producer: Producer{-1, exhausted}, Previous: r.Producer}
	switch old := m.store.Get(r.ID); {
	case old == nil:
		if !m.hasRoomFor(&e, r.Reserved) {
			return NoProducer, ErrFull
		}
	case m.outlived(old, r.Producer):
		e.Ordinal = old.Ordinal
	case r.Producer != NoProducer && r.Producer != old.Previous && old.check(r.Producer) != nil:
		return NoProducer, ErrFenced
	case old.Status.Decided():
		return NoProducer, ErrConcurrent
	case old.Status == Ongoing:
		m.decide(r.Now, *old, PrepareAbort, old.Producer.bumped(), r.Producer)
		return NoProducer, ErrConcurrent
	case r.Producer != NoProducer && r.Producer == old.Previous: // the client missed the last bump, and gets its result
		e.Producer, e.Ordinal = old.Producer, old.Ordinal
	case old.Producer.ID < m.Losses.StaleBelow && r.Producer == NoProducer:
		e.Ordinal = old.Ordinal // and a new producer id, because partitions may know later epochs of this one
	default:
		e.Producer, e.Ordinal = old.Producer.bumped(), old.Ordinal
	}
	e.TimeoutMs, e.StartMs = timeoutMs, -1
	return m.grant(r, e)
}

// hasRoomFor reports whether a new id fits. The rest of the room is for the partitions of open transactions.
func (m *Machine) hasRoomFor(e *Entry, reserved bool) bool {
	if reserved {
		return m.store.size+e.size() <= m.maxBytes/8*7 && IdleMemory(e.ID) <= m.freeForGrowth/2
	}
	return m.store.size+e.size() <= m.maxBytes/4*3 && IdleMemory(e.ID) <= m.freeForNew
}

// grant writes e and returns its producer, which gets a new id if the epoch is exhausted.
func (m *Machine) grant(r Request, e Entry) (Producer, error) {
	if e.Producer.Epoch == exhausted {
		if r.FreshID < 0 {
			return NoProducer, ErrNeedProducerID
		}
		e.Producer = Producer{r.FreshID, 0}
	}
	m.write(r.Now, e)
	return e.Producer, nil
}

// check returns nil if p is the id's current producer. e may be nil.
func (e *Entry) check(p Producer) error {
	switch {
	case e == nil || p.ID != e.Producer.ID:
		return ErrProducerID
	//guard:refuse Producer
	case p.Epoch != e.Producer.Epoch || p.Epoch == exhausted:
		return ErrFenced
	}
	return nil
}

// Add enrolls partitions, and begins a transaction if none is open. It returns the transaction's ordinal.
func (m *Machine) Add(r Request, partitions []Partition) (ordinal int64, err error) {
	old := m.store.Get(r.ID)
	if m.outlived(old, r.Producer) {
		return -1, ErrInterrupted
	}
	if err := old.check(r.Producer); err != nil {
		return -1, err
	}
	if old.Status.Decided() && !m.mayPipeline(r, old, len(partitions)) {
		if !m.hasMarkers(old) {
			return -1, ErrConcurrent
		}
		m.RecordCompletion(r.Now, r.ID)
		old = m.store.Get(r.ID)
	}
	e := *old
	if e.Status != Ongoing {
		e.Status, e.Previous, e.Ordinal, e.StartMs = Ongoing, NoProducer, e.Ordinal+1, r.Wall
		e.Pipelined, e.Partitions = old.Status.Decided(), nil
	}
	added := e.lacking(partitions)
	switch {
	case old.Status == Ongoing && len(added) == 0:
		return e.Ordinal, nil
	case len(e.Partitions)+len(added) > MaxPartitions:
		return -1, ErrTooLarge
	case !m.hasRoomToGrow(len(added) * partitionBytes):
		return -1, ErrFull
	case old.Status == Ongoing && old.reserves(added):
		probe.Hit(probe.BrokerReservedAdded)
		m.addUnlogged(e, added)
		return e.Ordinal, nil
	case old.Status.Decided() && !m.hasMarkers(old):
		m.markerWaits[e.ID] = true
	case old.Status != Ongoing:
		m.setDeadline(r.Now, e.ID, e.StartMs, e.TimeoutMs)
	}
	m.writeAdded(r.Now, e, added)
	return e.Ordinal, nil
}

func (m *Machine) hasRoomToGrow(bytes int) bool {
	return m.store.size+bytes <= m.maxBytes && heapOf(bytes) <= m.freeForGrowth
}

// writeAdded writes e with further partitions, in as many records as they need.
func (m *Machine) writeAdded(now Now, e Entry, added []Partition) {
	for ; len(added) > recordPartitions; added = added[recordPartitions:] {
		m.write(now, e, added[:recordPartitions]...)
	}
	m.write(now, e, added...)
}

// Verify reports for each partition whether it belongs to the producer's ongoing transaction.
func (m *Machine) Verify(r Request, partitions []Partition) (ordinal int64, enrolled []bool, err error) {
	e := m.store.Get(r.ID)
	if m.outlived(e, r.Producer) { // unlike a fence, this lets the producer abort
		return -1, make([]bool, len(partitions)), nil
	}
	if err := e.check(r.Producer); err != nil {
		return -1, nil, err
	}
	for _, x := range partitions {
		enrolled = append(enrolled, e.Status == Ongoing && e.Has(x))
	}
	return e.Ordinal, enrolled, nil
}

// End is EndTxn. It returns the producer for the next transaction, which with bump (transaction version 2) has a
// higher epoch.
func (m *Machine) End(r Request, commit, bump bool) (Producer, error) {
	m.RecordCompletion(r.Now, r.ID)
	e := m.store.Get(r.ID)
	if m.outlived(e, r.Producer) {
		return m.endOutlived(r, e, commit, bump)
	}
	// A client that sends the previous epoch has missed the response that bumped it.
	retry := bump && e != nil && e.Status != Empty && r.Producer == e.Previous && r.Producer != NoProducer
	if err := e.check(r.Producer); err != nil && !retry {
		return NoProducer, err
	}
	decision := PrepareAbort
	if commit {
		decision = PrepareCommit
	}
	switch {
	case e.Status == Ongoing && bump:
		m.decide(r.Now, *e, decision, e.Producer.bumped(), e.Producer)
	case e.Status == Ongoing:
		m.decide(r.Now, *e, decision, e.Producer, NoProducer)
	case retry || !bump: // a repeated request, which must ask for the recorded outcome
		if e.Status == Empty || e.Status.committed() != commit {
			return NoProducer, ErrState
		}
	case commit:
		return NoProducer, ErrState
	case e.Status.Decided():
		return NoProducer, ErrConcurrent
	default: // an abort without partitions: the bump fences a Produce that is still in flight
		next := *e
		next.Status, next.Producer, next.Previous, next.StartMs = CompleteAbort, e.Producer.bumped(), e.Producer, r.Wall
		return m.grant(r, next)
	}
	switch e = m.store.Get(r.ID); {
	case e.Producer.Epoch != exhausted:
		return e.Producer, nil
	case e.Status.Decided(): // the markers need the old producer id
		return NoProducer, ErrConcurrent
	}
	return m.grant(r, *e)
}

func (m *Machine) decide(now Now, e Entry, decision Status, producer, previous Producer) {
	// The decision does not wait for the previous markers. Otherwise one partition that is offline would keep this
	// transaction open on all the others.
	if m.AwaitsMarkers(e.ID) {
		m.addUnlogged(e, e.Earlier.Partitions)
	}
	if e.Earlier != nil { // the log lacks the reserved partitions that were added
		m.writeAdded(now, e, m.store.Get(e.ID).Partitions)
	}
	e.Pipelined = m.AwaitsMarkers(e.ID)
	e.Status, e.Producer, e.Previous = decision, producer, previous
	m.write(now, e)
	delete(m.deadlines, e.ID)
	delete(m.markerWaits, e.ID)
}

// Complete ends the decided transaction of an ordinal, whose markers are all durable. Its record is put off for
// completionDelayMs.
func (m *Machine) Complete(now Now, id string, ordinal int64) {
	switch e := m.store.Get(id); {
	case ordinal != e.Ordinal:
		m.endMarkerWait(now, e)
	case m.interrupting[id]:
		delete(m.interrupting, id)
		m.Interrupt(now, id)
	default:
		m.setDeadline(now, id, now.Wall, completionDelayMs)
	}
}

// setDeadline converts a transaction's remaining time to a deadline on the monotonic clock. The remaining time is
// clamped to the transaction's timeout, however wrong the wall clocks are.
func (m *Machine) setDeadline(now Now, id string, startMs int64, timeoutMs int32) {
	elapsed := min(max(now.Wall-startMs, 0), int64(timeoutMs))
	at := now.Time.Add(time.Duration(int64(timeoutMs)-elapsed+1) * time.Millisecond)
	m.deadlines[id] = at
	if m.due == 0 || at < m.due {
		m.due = at
	}
}

// Due returns when to call Tick next, or 0.
func (m *Machine) Due() host.Time { return m.due }

// Tick records the completions that are due, and aborts the transactions past their timeout. Their producers may
// continue after Init or an abort.
func (m *Machine) Tick(now Now) {
	m.due = 0
	for _, id := range slices.Sorted(maps.Keys(m.deadlines)) {
		at, e := m.deadlines[id], m.store.Get(id)
		switch {
		case at <= now.Time && e.Status == Ongoing:
			m.decide(now, *e, PrepareAbort, e.Producer.bumped(), e.Producer)
		case at <= now.Time:
			m.RecordCompletion(now, id)
		case m.due == 0 || at < m.due:
			m.due = at
		}
	}
}

// ExpireIdle removes the ids that have had no transaction for a time.
func (m *Machine) ExpireIdle(now Now, after time.Duration) {
	var idle []string
	clock := m.clock.Read(now.Wall, now.Time.Sub(0).Milliseconds())
	for id, e := range m.store.entries {
		if !e.Status.open() && now.Wall-clock.Correct(e.UpdateMs, &e.seen) >= after.Milliseconds() {
			idle = append(idle, id)
		}
	}
	slices.Sort(idle)
	for _, id := range idle {
		m.write(now, Entry{ID: id, Status: Dead})
	}
}
