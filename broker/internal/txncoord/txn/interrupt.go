package txn

// When records of the transaction log are lost, a producer may be further than its entry says, and in the middle of a
// transaction of which parts are gone. Its id is therefore interrupted: the entry becomes Empty at the exhausted epoch,
// which no client has. The producer can then only abort, and continues under a new producer id, about which no
// partition remembers anything.

// interruptedTimeoutMs is the timeout of a producer whose entry is lost, until its next Init. It is clients' default.
const interruptedTimeoutMs = 60_000

// Losses bounds the producer ids about which the log may have lost records. The zero value stands for none.
type Losses struct {
	MissingBelow int64 // a producer id below this may have lost its entry
	StaleBelow   int64 // the entry of a producer id below this may be out of date
}

func (e *Entry) interrupted() bool { return e.Status == Empty && e.Producer.Epoch == exhausted }

// Interrupt makes an id Empty at the exhausted epoch. If the id has an open transaction, the caller must end that
// transaction on its partitions.
func (m *Machine) Interrupt(now Now, id string) {
	e := *m.store.Get(id)
	if e.interrupted() {
		return
	}
	if e.Previous.ID != e.Producer.ID {
		e.Previous = e.Producer
	}
	e.Status, e.Producer.Epoch, e.StartMs = Empty, exhausted, -1
	delete(m.deadlines, id)
	delete(m.markerWaits, id)
	m.write(now, e)
}

// InterruptAll aborts the ongoing transactions, and interrupts every id as soon as its transaction is complete.
func (m *Machine) InterruptAll(now Now) {
	for _, e := range m.store.Entries() {
		if !e.Status.open() {
			m.Interrupt(now, e.ID)
			continue
		}
		m.interrupting[e.ID] = true
		if e.Status == Ongoing {
			m.decide(now, *e, PrepareAbort, e.Producer, NoProducer)
		}
	}
}

// outlived reports whether p is a producer that is still running although the log has lost records about it: its id has
// no entry after a loss, the id was interrupted, or p's epoch is ahead of an entry that may be stale. e is the entry of
// its transactional id, or nil.
func (m *Machine) outlived(e *Entry, p Producer) bool {
	switch {
	case p.ID < 0 || p.Epoch < 0 || p.Epoch == exhausted:
		return false
	case e == nil:
		return p.ID < m.Losses.MissingBelow
	case e.interrupted():
		return p.ID > e.Producer.ID || p.ID == e.Producer.ID && p.Epoch >= e.Previous.Epoch
	}
	isIdle := !m.current(e).Status.open()
	return p.ID < m.Losses.StaleBelow && p.ID == e.Producer.ID && p.Epoch > e.Producer.Epoch && isIdle
}

// endOutlived is End for a producer that has outlived its records. It can only abort. With bump it gets a new producer
// id here; without bump it gets one from the Init that it sends next.
func (m *Machine) endOutlived(r Request, old *Entry, commit, bump bool) (Producer, error) {
	switch {
	case commit:
		return NoProducer, ErrInterrupted
	case !bump:
		return r.Producer, nil
	}
	e := Entry{
		ID: r.ID, Status: CompleteAbort, Producer: Producer{-1, exhausted}, Previous: r.Producer,
		TimeoutMs: interruptedTimeoutMs, StartMs: r.Wall,
	}
	if old != nil {
		e.TimeoutMs, e.Ordinal = old.TimeoutMs, old.Ordinal
	} else if !m.hasRoomFor(&e, false) {
		return NoProducer, ErrFull
	}
	return m.grant(r, e)
}

// Fate is what a coordinator knows about a transaction that is open on a partition. The numbers travel between brokers.
type Fate uint8

// The fates.
const (
	Unknown   Fate = iota // this coordinator will send no marker
	Pending               // this coordinator has the transaction, and will send its marker
	Committed             // it has sent a commit marker, which the partition has lost
)

// OpenOn is a producer's open transaction on a partition, with the lowest ordinal that it can have.
type OpenOn struct {
	Partition           Partition
	ProducerID, Ordinal int64
}

// Fates returns the fate of each transaction.
func (m *Machine) Fates(list []OpenOn) []Fate {
	asked := map[int64][]int{}
	for i, open := range list {
		asked[open.ProducerID] = append(asked[open.ProducerID], i)
	}
	fates := make([]Fate, len(list))
	for _, stored := range m.store.entries { // a producer id has one entry, so the order does not matter
		e := m.current(stored)
		for _, i := range asked[e.Producer.ID] {
			x := list[i].Partition
			if e.Status.open() && e.Has(x) || m.AwaitsMarkers(e.ID) && e.Earlier.Has(x) {
				fates[i] = Pending
			} else if e.Status == CompleteCommit && e.Ordinal == list[i].Ordinal {
				fates[i] = Committed
			}
		}
	}
	return fates
}
