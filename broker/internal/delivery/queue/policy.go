package queue

// These bound a Dispatcher's memory, whatever the backlog.
const (
	// KeysMax is how many unfinished records of a FIFO queue are looked at to find a key that is free, as in SQS.
	KeysMax = 120_000
	// DelayRunsMax is the number of leases and delays from which delayed records are moved out of the log.
	DelayRunsMax = 2048
	// With Policy.Crowded, a queue still gets so many entries in all, and so many for delays.
	crowdedEntries, crowdedDelayRuns = 4096, 32

	// moveBytes is the memory of a move besides its record, and movingBytesMin the least Policy.MovingBytes.
	moveBytes, movingBytesMin = 512, 1 << 20
	// attemptsMax and attemptBytesMax bound the parked dead letters that are tried again and again.
	attemptsMax, attemptBytesMax = 1000, 1 << 20
)

// Rules are the choices in which queue services differ. With the zero value a record keeps its place, batches follow
// the log, and only memory limits the records in flight.
type Rules struct {
	// YieldAfter is the number of deliveries from which a record goes behind those that wait; 0 is never.
	YieldAfter int32
	// RetriesFirstEvery, unless 0, lets one receive in so many begin with the records that have gone behind.
	RetriesFirstEvery int32
	// LeasesMax, unless 0, is how many records may be leased.
	LeasesMax int32

	// GroupBatches fills a batch from one key before it takes the next.
	GroupBatches bool
	// HeadFirst delivers the first record of a key even while later ones are leased.
	HeadFirst bool

	// StrictReceipts refuses to accept a record whose lease has ended.
	StrictReceipts bool
	// LateExtensions extends a lease that has ended, until the next delivery. It is not for Policy.FIFO, where another
	// consumer may have an earlier record of the key by then.
	LateExtensions bool
}

// Policy is a queue's settings and circumstances, as far as a Scan depends on them.
type Policy struct {
	Rules
	// FIFO withholds a record while another with its key is in flight, or an earlier one is unfinished, unless the same
	// Scan delivers both. It must never change.
	FIFO          bool
	OnePerKey     bool  // with FIFO, not even the same Scan delivers both
	MaxCount      int32 // a record moves when so many of its deliveries have ended; 0 is never
	DropExhausted bool  // it is dropped instead
	MoveExpired   bool  // otherwise expired records are dropped
	MoveDelayed   bool  // there is a place for delayed records to wait
	MoveEagerly   bool  // delayed records go there however few they are; for simulations
	Crowded       bool  // memory is short
	MovingBytes   int   // the memory for records on their way to another partition

	// These exclude FIFO.
	Prioritized bool    // records go by Record.Priority
	OldestEvery int64   // unless 0, one delivery in so many is of the oldest record instead
	Length      *Length // nil for none
	DropHead    bool    // beyond Length, records leave as expired ones do; otherwise Scan.Admit enforces it
	Parks       bool    // dead records wait aside until they have moved, and count toward Length; excludes DropHead
}

// KeepsRejected reports whether there is a place for rejected records.
func (p *Policy) KeepsRejected() bool { return p.MaxCount > 0 && !p.DropExhausted }

func (p *Policy) exhausts(l Lease) bool { return p.MaxCount > 0 && l.Count >= p.MaxCount }

// Limit is what has kept a Scan from records that may be deliverable.
type Limit uint8

// The limits.
const (
	NoLimit Limit = iota
	LeaseLimit
	KeyLimit
	MemoryLimit
)

// limit returns what forbids tracking another record.
func (d *Dispatcher) limit(p *Policy) Limit {
	runs := d.Runs()
	if p.Prioritized { // deliveries close the other gaps
		runs = d.Holds.all.runs()
	}
	switch {
	case p.Crowded && d.leases.pieces+runs+d.keys >= crowdedEntries:
		return MemoryLimit
	case d.keys >= KeysMax:
		return KeyLimit
	}
	return NoLimit
}
