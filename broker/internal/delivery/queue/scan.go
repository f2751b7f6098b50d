package queue

import (
	"cmp"
	"math"

	"github.com/weirmq/weir/internal/invariant"
)

// These bound a Dispatcher's memory, whatever the backlog.
const (
	// InFlightMax is how many records may have been delivered without being finished.
	InFlightMax = 120_000
	// KeysMax is how many unfinished records of a FIFO queue are looked at to find a key that is free.
	KeysMax = 20_000
	// DelayRunsMax is the size of Ledger.Open from which delayed records are moved out of the log instead of listed.
	DelayRunsMax = 2048
	// runsMax is the size of Ledger.Open from which no further records are looked at.
	runsMax = 32_768
	// crowdedShare divides the first three with Policy.Crowded.
	crowdedShare = 64

	movingMax      = 1000
	movingBytesMax = 1 << 20
)

const (
	// firstStepMs rounds Lease.First, so that entries merge.
	firstStepMs = 100
	// shortDelayMs is a delay that is not worth a move.
	shortDelayMs = 1000
)

// Policy is a queue's settings and circumstances, as far as a Scan depends on them.
type Policy struct {
	// FIFO withholds a record while another with its key is leased, or an earlier one is unfinished, unless the same
	// Scan delivers both. It must never change.
	FIFO        bool
	OnePerKey   bool  // with FIFO, not even the same Scan delivers both
	MaxCount    int32 // a record moves when so many of its leases have ended; 0 is never
	MoveExpired bool  // otherwise expired records are dropped
	MoveDelayed bool  // there is a place for delayed records to wait
	MoveEagerly bool  // delayed records go there however few they are; for simulations
	Crowded     bool  // memory is short
}

func (p *Policy) limit(n int) int {
	if p.Crowded {
		return n / crowdedShare
	}
	return n
}

// Record is what a Scan needs to know of the log at an offset.
type Record struct {
	Gap     int64 // above 0: so many offsets have nothing to deliver, and the other fields are unused
	Key     uint64
	Unkeyed bool // even with Policy.FIFO it waits for no other record, and none waits for it
	Size    int
	Due     int64 // it is not delivered before
	Expires int64 // 0 is never
}

// Mode is the purpose of a Scan. Every Scan drops, delays and moves the records that it passes.
type Mode uint8

// The modes.
const (
	Take Mode = iota // lease the records
	Look             // only find them
	Tidy             // find none: stop at the first, but go on to every record that has reached Policy.MaxCount
)

// Reason is why a record moves.
type Reason uint8

// The reasons.
const (
	Exhausted Reason = iota
	Expired
	Delayed
	Refused // by Dispatcher.Reject
)

// Move asks the caller to append a copy of a record elsewhere, and then to call Dispatcher.Moved.
type Move struct {
	Offset int64
	Reason Reason
}

// Scan is one search for deliverable records. A Dispatcher has one at a time, but may change in other ways between
// the calls of Advance.
type Scan struct {
	Policy
	Mode     Mode
	End      int64 // of the log
	Max      int   // records to find
	MaxBytes int   // the first record may exceed it
	LeaseMs  int64
	// Unconfirmed, unless 0, is when the oldest lease was taken that is not durable yet. No lease ends after that, so
	// that a slow write does not hand a record to two consumers at once.
	Unconfirmed int64

	// Found and Moves are the results of the latest call of Advance. Each entry is one record.
	Found []Entry
	Moves []Move
	// WakeAt is when a Scan that found nothing may get further with time alone; 0 is never.
	WakeAt int64
	// Dropped counts expired records.
	Dropped int
	// WantsMoveDelayed means that the Scan has stopped for lack of Policy.MoveDelayed.
	WantsMoveDelayed bool

	at       int64
	found    int
	bytes    int
	inFlight int64
	blocked  map[uint64]bool // keys; nil until a FIFO Scan has begun
	tidied   bool            // a Tidy has met a deliverable record
	stopped  bool
}

func (s *Scan) wakeBy(at int64) {
	if at != 0 && (s.WakeAt == 0 || at < s.WakeAt) {
		s.WakeAt = at
	}
}

// Advance continues a Scan until it is over, or log lacks a record. Then the caller reads that offset and calls again.
func (d *Dispatcher) Advance(s *Scan, log func(offset int64) (Record, bool), now int64) (missing int64, more bool) {
	s.Found, s.Moves = s.Found[:0], s.Moves[:0]
	asOf := min(now, cmp.Or(s.Unconfirmed, now))
	if s.FIFO && s.blocked == nil {
		if offset, lacks := d.indexKeys(log); lacks {
			return offset, true
		}
		s.blocked = d.leasedKeys(asOf)
	}
	s.inFlight = d.delivered()
	for !s.stopped {
		offset, lease, ok := d.candidate(s, asOf)
		if !ok {
			break
		}
		if !d.passes(s, offset) {
			r, known := log(offset)
			if !known {
				return offset, true
			}
			d.decide(s, Entry{one(offset), lease}, r, now)
		}
		s.at = max(s.at, offset+1)
	}
	return 0, false
}

// indexKeys learns the keys of the records that were unfinished at the load.
func (d *Dispatcher) indexKeys(log func(int64) (Record, bool)) (missing int64, lacks bool) {
	if d.keys == nil {
		d.keys = map[int64]uint64{}
	}
	for i := d.search(d.indexed); i < len(d.Open); i = d.search(d.indexed) {
		offset := max(d.indexed, d.Open[i].Start)
		r, known := log(offset)
		switch {
		case !known:
			return offset, true
		case r.Gap > 0:
			d.finish(Range{offset, offset + r.Gap})
		case !r.Unkeyed:
			d.keys[offset] = r.Key
		}
		d.indexed = offset + 1
	}
	d.indexed = math.MaxInt64
	return 0, false
}

func (d *Dispatcher) leasedKeys(now int64) map[uint64]bool {
	keys := map[uint64]bool{}
	for _, e := range d.Open {
		for offset := e.Start; offset < e.End && e.Until > now && len(d.keys) > 0; offset++ {
			if key, keyed := d.keys[offset]; keyed {
				keys[key] = true
			}
		}
	}
	return keys
}

// candidate returns the next record that is visible, and that the Scan has room and use for.
func (d *Dispatcher) candidate(s *Scan, now int64) (offset int64, _ Lease, ok bool) {
	room := s.inFlight < int64(s.limit(InFlightMax))
	for _, e := range d.Open[d.search(s.at):] {
		switch {
		case e.Until > now:
			s.wakeBy(e.Until)
			d.blockKeys(s, e.Range)
		case s.exhausts(e.Lease), !s.tidied && (room || e.Count > 0):
			return max(s.at, e.Start), e.Lease, true
		}
		s.at = e.End
	}
	offset = max(s.at, d.Next)
	return offset, Lease{}, offset < s.End && room && !s.tidied && len(d.Open) < runsMax
}

// blockKeys covers records that were hidden after the Scan began.
func (d *Dispatcher) blockKeys(s *Scan, r Range) {
	for offset := max(s.at, r.Start); len(d.keys) > 0 && offset < r.End; offset++ {
		if key, keyed := d.keys[offset]; keyed && s.FIFO {
			s.blocked[key] = true
		}
	}
}

func (s *Scan) orders(r Record) bool { return s.FIFO && !r.Unkeyed }

func (s *Scan) exhausts(l Lease) bool { return s.MaxCount > 0 && l.Count >= s.MaxCount }

// passes reports whether a candidate can be left without reading it.
func (d *Dispatcher) passes(s *Scan, offset int64) bool {
	_, moving := d.moving[offset]
	if !s.FIFO {
		return moving
	}
	key, known := d.keys[offset]
	if !known && (offset < d.Next || moving) { // it is unkeyed
		return moving
	}
	if !known {
		s.stopped = len(d.keys) >= s.limit(KeysMax) || s.Mode == Tidy && len(s.blocked) > 0
		return s.stopped
	}
	if moving {
		s.blocked[key] = true
	}
	return s.blocked[key]
}

func (d *Dispatcher) decide(s *Scan, e Entry, r Record, now int64) {
	_, moving := d.moving[e.Start]
	if !invariant.Holds(e.Until <= now && !moving, invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "a scan at %d takes %v, which is hidden or moving", now, e)
	}
	if r.Gap > 0 {
		d.finish(Range{e.Start, e.Start + r.Gap})
		return
	}
	if s.orders(r) {
		d.keys[e.Start] = r.Key
	}
	switch expired := r.Expires != 0 && r.Expires <= now; {
	case s.orders(r) && s.blocked[r.Key]:
	case expired && !s.MoveExpired:
		s.Dropped++
		d.finish(e.Range)
	case s.exhausts(e.Lease) && e.Count == Rejected:
		d.move(s, Move{e.Start, Refused}, r)
	case s.exhausts(e.Lease):
		d.move(s, Move{e.Start, Exhausted}, r)
	case expired:
		d.move(s, Move{e.Start, Expired}, r)
	case r.Due > now && e.Count == 0:
		d.delay(s, e, r, now)
	default:
		d.offer(s, e, r, now)
	}
}

func (d *Dispatcher) move(s *Scan, m Move, r Record) {
	if len(d.moving) > 0 && (s.Crowded || len(d.moving) >= movingMax || d.movingBytes >= movingBytesMax) {
		s.stopped = true // until a move ends
		return
	}
	if d.moving == nil {
		d.moving = map[int64]int{}
	}
	d.moving[m.Offset] = r.Size
	d.movingBytes += r.Size
	s.Moves = append(s.Moves, m)
	if s.orders(r) {
		s.blocked[r.Key] = true
	}
}

func (d *Dispatcher) delay(s *Scan, e Entry, r Record, now int64) {
	room := len(d.Open) < s.limit(DelayRunsMax)
	switch {
	case s.FIFO: // all its records have the same delay
		s.wakeBy(r.Due)
		s.stopped = true
	case r.Due-now <= shortDelayMs || room && !s.MoveEagerly:
		e.Until = deadline(now, r.Due-now)
		s.wakeBy(e.Until)
		d.set(e)
	case s.MoveDelayed:
		d.move(s, Move{e.Start, Delayed}, r)
	default:
		s.WantsMoveDelayed, s.stopped = true, true
	}
}

func (d *Dispatcher) offer(s *Scan, e Entry, r Record, now int64) {
	if s.Mode == Tidy {
		s.wakeBy(r.Expires)
		s.tidied = true
		return
	}
	s.bytes += r.Size
	if s.found > 0 && s.bytes > s.MaxBytes {
		s.stopped = true
		return
	}
	if s.Mode == Take {
		if e.Count == 0 {
			s.inFlight++
			e.First = now / firstStepMs * firstStepMs
		}
		e.Count = min(e.Count, math.MaxInt32-1) + 1
		e.Until = deadline(now, s.LeaseMs)
		d.set(e)
	}
	if s.orders(r) && s.OnePerKey {
		s.blocked[r.Key] = true
	}
	s.Found = append(s.Found, e)
	s.found++
	s.stopped = s.found >= s.Max
}
