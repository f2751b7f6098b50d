package queue

// These bound a Dispatcher's memory, whatever the backlog.
const (
	// KeysMax is how many unfinished records of a FIFO queue are looked at to find a key that is free, as in SQS.
	KeysMax = 120_000
	// DelayRunsMax is the number of ranges with leases or delays from which further delayed records move out of the log,
	// to the delay topic.
	DelayRunsMax = 2048
	// These replace the limits while memory is short (Policy.Crowded): the entries that a queue may track in all, and the
	// lower DelayRunsMax.
	crowdedEntries, crowdedDelayRuns = 4096, 32

	// moveBytes is the memory of a move besides its record, and movingBytesMin the least Policy.MovingBytes.
	moveBytes, movingBytesMin = 512, 1 << 20
	// attemptsMax and attemptBytesMax bound the parked dead letters that are tried again and again.
	attemptsMax, attemptBytesMax = 1000, 1 << 20
)

// Rules are the choices in which queue services differ. With the zero value a record keeps its place, batches follow
// the log, and only memory limits the records in flight.
type Rules struct {
	// YieldAfter is the number of deliveries after which a record goes behind the others that wait; 0 is never.
	YieldAfter int32
	// RetriesFirstEvery, unless 0, makes every nth receive begin with the records that YieldAfter has sent behind.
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
	OnePerKey     bool  // with FIFO, a Scan delivers at most one record of each key
	MaxCount      int32 // a record becomes a dead letter when this many of its deliveries have ended; 0 is never
	DropExhausted bool  // a record that has reached MaxCount is dropped, and not moved
	DropDead      bool  // records that were rejected or parked under earlier settings have nowhere to go, and are dropped
	MoveExpired   bool  // expired records are moved, and not dropped
	MoveDelayed   bool  // there is a place for delayed records to wait
	MoveEagerly   bool  // delayed records go there however few they are; for simulations
	Crowded       bool  // memory is short
	MovingBytes   int   // the memory for records on their way to another partition

	// These cannot be combined with FIFO.
	Prioritized bool    // records go by Record.Priority
	OldestEvery int64   // unless 0, every nth delivery takes the oldest record, whatever its priority
	Length      *Length // nil for none
	DropHead    bool    // beyond Length, records leave as expired ones do; otherwise Scan.Admit enforces it
	Parks       bool    // dead records wait aside until they have moved, and count toward Length; excludes DropHead
	// ReturnsFirst delivers the records that holders have released before all others, in the order of their releases.
	ReturnsFirst bool
}

// KeepsRejected reports whether there is a place for rejected records.
func (p *Policy) KeepsRejected() bool { return p.MaxCount > 0 && !p.DropExhausted }

func (p *Policy) exhausts(l Lease) bool { return p.spentAt() > 0 && l.Count >= p.spentAt() }

// spentAt returns the delivery count from which a record is not delivered again, or 0 for none.
func (p *Policy) spentAt() int32 {
	if p.MaxCount == 0 && p.DropDead {
		return Rejected
	}
	return p.MaxCount
}

// Limit is what has kept a Scan from records that may be deliverable.
type Limit uint8

// The limits.
const (
	NoLimit Limit = iota
	LeaseLimit
	KeyLimit
	MemoryLimit
)

// limit returns the limit that keeps the queue from tracking another record, or NoLimit.
func (d *Dispatcher) limit(p *Policy) Limit {
	runs := d.Runs()
	if p.Prioritized { // priorities split the open records into runs that only more deliveries can merge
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
