package queue

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/internal/invariant"
)

const (
	// firstStepMs is the step to which Lease.First is rounded down, so that neighbouring records share one range.
	firstStepMs = 100
	// shortDelayMs is the longest delay for which a record always waits in place, because moving it would not pay.
	shortDelayMs = 1000
	// groupLookAhead is how many records ahead Rules.GroupBatches looks for more records of the same key.
	groupLookAhead = 1024
)

// Record is what a Scan needs to know of the log at an offset.
type Record struct {
	Gap     int64 // above 0: this many offsets have nothing to deliver, and the other fields are unused
	Key     uint64
	Unkeyed bool // even with Policy.FIFO it waits for no other record, and none waits for it
	Size    int
	Due     int64 // it is not delivered before this time, in Unix milliseconds
	Expires int64 // 0 is never

	Immediate bool  // it expires unless a consumer had room when it arrived
	Priority  int16 // higher ones go first
	Weight    int64 // toward Length.Bytes; 0 without that limit
}

// Mode is the purpose of a Scan. Every Scan drops, delays and moves the records that it passes.
type Mode uint8

// The modes.
const (
	Take   Mode = iota // lease the records
	Hold               // give them to Scan.Holder
	Look               // only find them
	Tidy               // deliver none: stop at the first deliverable record, but handle all that have reached MaxCount
	Survey             // deliver none: only find the delayed ones among the records that no Scan has passed
)

// Reason is why a record moves.
type Reason uint8

// The reasons.
const (
	Exhausted Reason = iota
	Expired
	Delayed
	Refused // by Dispatcher.Reject
	Overflowed
)

// Move asks the caller to append a copy of a record elsewhere, such as to a dead-letter queue, and then to call
// Dispatcher.Moved.
type Move struct {
	Offset int64
	Reason Reason
}

// Log describes the record at an offset, and reports false if the caller must read it first.
type Log func(offset int64) (Record, bool)

// Scan is one search for deliverable records. The caller fills in the request, and calls Dispatcher.Advance until that
// reports no missing offset.
//
// A Scan can pause because the Dispatcher does no I/O. When it needs a record that is not in memory, Advance returns
// the offset, and the caller reads the record without holding the Dispatcher's lock, so that a slow read blocks no
// acknowledgement. The caller runs one Scan per Dispatcher at a time, but the Dispatcher may change in other ways
// between two calls of Advance.
type Scan struct {
	Policy
	Mode     Mode
	End      int64 // of the log
	Max      int   // records to find
	MaxBytes int   // the first record may exceed it
	SizeMax  int   // unless 0, the Scan stops before a larger record
	LeaseMs  int64
	Holder   *Holding
	// Unconfirmed, unless 0, is when the oldest lease was taken that is not durable yet. No lease ends after that, so
	// that a slow write does not hand a record to two consumers at once.
	Unconfirmed int64
	// AwaitedSince, unless 0, is since when a consumer has been waiting. A record that was never delivered, and had not
	// expired by then, does not count as expired.
	AwaitedSince int64
	// Departing says that the partition is about to get another leader, so no move may begin.
	Departing bool
	// Admit has the weights of records that are to be appended, and Admitted the verdicts on the first of them.
	Admit    []int64
	Admitted []bool

	// Found and Moves are the results of the latest call of Advance. Each entry is one record.
	Found []Entry
	Moves []Move
	// Withheld is the size of the record at which SizeMax has stopped a Scan that had found none.
	Withheld int
	// WakeAt is when a Scan that found nothing may get further with time alone; 0 is never.
	WakeAt int64
	// WantsMoveDelayed means that the Scan has stopped for lack of Policy.MoveDelayed.
	WantsMoveDelayed bool
	// AwaitsMove means that the Scan has stopped at a record that cannot move until another move has ended.
	AwaitsMove bool
	Limit      Limit
	// Behind means that the Scan has left a part of the backlog unread. Unordered means that it has ignored priorities
	// for lack of memory.
	Behind, Unordered bool

	begun     bool
	at        int64 // the offset from which it looks for the next record
	yieldAt   int   // the index of the next entry of Dispatcher.yields
	follower  int64 // unless 0, the next record of the key just delivered, which is examined out of turn
	returnAt  int   // the index of the next returned record to deliver
	shedAt    int   // and of the next one to drop
	found     offsetSet
	bytes     int
	leftBytes int  // of the records whose moves it has left to the next leader
	inOrder   bool // it still walks along the log; if false, only yielded or exhausted records are left
	stopped   bool

	searched    bool // only the parked records are left
	parkedReads int

	// With a backlog:
	unlisted []unlisted
	examined offsetSet // their offsets, and those of the records that cannot move yet
	listed   int64     // the size of the backlog when the Scan last paused to read a listed record
	tidied   int       // records at which a Tidy has stopped
}

// Unseen returns how many offsets lie beyond those that the Scan has passed.
func (s *Scan) Unseen() int64 { return max(0, s.End-s.at) + s.listed }

func (s *Scan) wakeBy(at int64) {
	if at != 0 && (s.WakeAt == 0 || at < s.WakeAt) {
		s.WakeAt = at
	}
}

// Advance continues a Scan until it is over, or until log lacks a record that it needs. In that case it returns the
// record's offset and true; the caller must read the record and call Advance again. The caller must take s.Found and
// s.Moves after every call, because the next call clears them.
func (d *Dispatcher) Advance(s *Scan, log Log, now int64) (missing int64, more bool) {
	if !invariant.Holds(d.Holds.Known(), invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "a scan begins before all of the holders %v have reported", d.Holders)
	}
	s.Found, s.Moves = s.Found[:0], s.Moves[:0]
	if !s.begun {
		d.adoptLength(s.Length)
		if missing, more = d.learnKeys(s, log, max(d.leases.end(), d.Holds.all.end())); more {
			return missing, true
		}
		missing, more = d.weighParked(s, log)
		if more {
			return missing, true
		}
		d.begin(s, now)
	}
	d.sortSettled(s)
	if missing, more = d.advanceDead(s, log, now); more {
		return missing, true
	}
	switch {
	case s.searched:
	case s.Prioritized || s.Length != nil || len(d.backlog.levels) > 0: // the Policy may predate the queue's priorities
		missing, more = d.advanceListed(s, log, now)
	default:
		missing, more = d.advanceInOrder(s, log, now)
	}
	if len(s.Admit) > 0 && (s.Length == nil || s.DropHead) { // the publisher's broker has asked under earlier settings
		s.Admitted = slices.Repeat([]bool{true}, len(s.Admit))
	}
	if !more {
		s.searched = true
		missing, more = d.advanceParked(s, log, now)
	}
	if timer, found := d.timers.from(0); found && !more {
		s.wakeBy(timer.Start)
	}
	return missing, more
}

// advanceInOrder is Advance for a queue without priorities or a length limit.
func (d *Dispatcher) advanceInOrder(s *Scan, log Log, now int64) (missing int64, more bool) {
	if missing, more = d.advanceReturned(s, log, now); more {
		return missing, true
	}
	for !s.stopped {
		offset, ok := d.candidate(s)
		if !ok {
			break
		}
		isYield := d.yielded.has(offset)
		isFollower := s.follower != 0
		if missing, more = d.examine(s, offset, log, now); more {
			return missing, true
		}
		// Move on in whichever source the candidate came from: the follower, the yields, or the log.
		switch {
		case isFollower && s.follower == offset:
			s.follower = 0
		case isFollower:
		case isYield && (s.inOrder || s.Mode != Tidy):
			s.yieldAt++
		default:
			s.at = offset + 1
		}
	}
	return 0, false
}

func (d *Dispatcher) begin(s *Scan, now int64) {
	s.begun, s.inOrder = true, true
	d.reveal(min(now, cmp.Or(s.Unconfirmed, now)))
	d.dropStaleYields()
	d.Reserve(s.End, now)
	s.wakeBy(d.reservedUntil)
	switch s.Mode {
	case Tidy:
		d.trackSpent(s.spentAt())
	case Survey:
		s.at, s.yieldAt = d.Next, len(d.yields)
	case Take:
		d.takes++
	}
}

// learnKeys reads the records below end whose keys are unknown, as in a ledger from before feature level 7.
func (d *Dispatcher) learnKeys(s *Scan, log Log, end int64) (missing int64, lacks bool) {
	for s.FIFO && d.unfinishedFrom(d.indexed) < end {
		offset := d.unfinishedFrom(d.indexed)
		if lease := d.leases.get(offset); lease.Key == 0 {
			switch r, known := log(offset); {
			case !known:
				return offset, true
			case r.Gap > 0:
				d.finish(Range{offset, offset + r.Gap})
			default:
				lease.Key = keyOf(r)
				d.set(Entry{one(offset), lease})
			}
		}
		d.indexed = offset + 1
	}
	return 0, false
}

// candidate returns the next record to examine: the follower if there is one, else the next in log order. A record that
// has yielded comes first once those that it went behind have had their turn, or by Rules.RetriesFirstEvery.
func (d *Dispatcher) candidate(s *Scan) (offset int64, ok bool) {
	if s.follower != 0 && d.ready.has(s.follower) {
		return s.follower, true
	}
	s.follower = 0
	if s.Mode == Tidy && !s.inOrder {
		offset, ok = d.spent.from(s.at)
		for ok && !d.ready.has(offset) && !d.yielded.has(offset) {
			offset, ok = d.spent.from(offset + 1)
		}
		return offset, ok
	}
	if offset, ok = d.ready.from(s.at); !ok {
		offset = max(s.at, d.Next)
	}
	ok = s.inOrder && offset < s.End
	for s.yieldAt < len(d.yields) && !d.yielded.has(d.yields[s.yieldAt].offset) {
		s.yieldAt++
	}
	retriesFirst := s.RetriesFirstEvery > 0 && d.takes%int64(s.RetriesFirstEvery) == 0
	if rest := d.yields[s.yieldAt:]; len(rest) > 0 && (!ok || retriesFirst || rest[0].behind <= offset) {
		return rest[0].offset, true
	}
	return offset, ok
}

// examine decides what happens to one candidate record. If it needs a record that log lacks, it returns that offset,
// and Advance calls it again for the same candidate after the caller's read.
func (d *Dispatcher) examine(s *Scan, offset int64, log Log, now int64) (missing int64, lacks bool) {
	e := Entry{one(offset), d.leases.get(offset)}
	if d.passes(s, e) {
		return 0, false
	}
	if s.GroupBatches && s.Max > 1 && s.Mode == Take && s.follower == 0 && d.limit(&s.Policy) == NoLimit {
		// Look ahead for records of the same key: use those in memory, and read at most Max*Max offsets ahead.
		missing, lacks = d.learnKeys(s, log, min(s.End, offset+groupLookAhead))
		lacks = lacks && missing < offset+int64(s.Max*s.Max)
		if lacks || d.unfinishedFrom(offset) != offset {
			return missing, lacks
		}
	}
	r, known := log(offset)
	switch {
	case !known:
		return offset, true
	case r.Gap > 0:
		d.finish(Range{offset, offset + r.Gap})
		return 0, false
	case s.FIFO && e.Key == 0:
		e.Key = keyOf(r)
		d.set(e)
		if d.waitsForKey(s, e) {
			return 0, false
		}
	}
	d.decide(s, e, r, now)
	return 0, false
}

// passes reports whether the Scan can skip a candidate without reading it from the log. It also acts on the reason: it
// sets the record aside, makes it yield, or stops the Scan at a limit.
func (d *Dispatcher) passes(s *Scan, e Entry) bool {
	_, moving := d.moving[e.Start]
	switch {
	case moving || d.Holds.all.has(e.Start):
		d.setAside(e.Start)
	case s.found.has(e.Start), d.waitsForKey(s, e):
	case s.LeasesMax > 0 && d.leased.size >= int64(s.LeasesMax):
		s.Limit, s.stopped = LeaseLimit, true
	case e.Lease == Lease{} && s.Mode != Tidy && d.limit(&s.Policy) != NoLimit:
		s.Limit, s.inOrder = d.limit(&s.Policy), false
	case d.mustYield(s, e):
		d.ready.remove(e.Range)
		d.yielded.add(e.Range)
		d.yields = append(d.yields, yield{e.Start, s.End})
	default:
		return false
	}
	return true
}

// mustYield reports whether a record has had so many deliveries that it must go behind the others. In a FIFO queue only
// the first record of a key yields.
func (d *Dispatcher) mustYield(s *Scan, e Entry) bool {
	return s.YieldAfter > 0 && e.Count >= s.YieldAfter && !s.exhausts(e.Lease) && !d.yielded.has(e.Start) &&
		(!isKey(e.Key) || d.groups[e.Key][0] == e.Start)
}

// waitsForKey reports whether a candidate must wait for another record of its key. It sets aside one that waits for an
// earlier record.
func (d *Dispatcher) waitsForKey(s *Scan, e Entry) bool {
	if !isKey(e.Key) {
		return false
	}
	group := d.groups[e.Key]
	at, _ := slices.BinarySearch(group, e.Start)
	switch {
	case at == 0:
		return !s.HeadFirst && d.anyInFlight(group[1:])
	case s.found.has(group[at-1]) && !s.OnePerKey:
		return false
	}
	d.setAside(e.Start)
	s.inOrder = s.inOrder && s.Mode != Tidy // only a consumer has a use for looking ahead
	return true
}

// anyInFlight reports whether one of a key's records is leased or held. It stops at the first that was never delivered,
// because no later one was.
func (d *Dispatcher) anyInFlight(group []int64) bool {
	for _, offset := range group {
		if d.leased.has(offset) || d.Holds.all.has(offset) {
			return true
		}
		if d.leases.get(offset).Count == 0 {
			break
		}
	}
	return false
}
