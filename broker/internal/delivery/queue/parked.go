package queue

import (
	"slices"

	"github.com/weirmq/weir/internal/invariant"
)

// parkedUntil is the Lease.Until that marks a parked record: a dead letter that stays in its queue, hidden from
// consumers, until its targets have taken it. A leader of version 0.4.0 reads the mark as a lease that ended long ago,
// and so finds the record dead again. The mark therefore needs no feature level.
const parkedUntil = 1

const (
	// Each round of retries reads its records again, so only a window of the parked records is attempted. attemptsMax and
	// attemptBytesMax bound the window, but it always takes attemptsMin records, as many as RabbitMQ's does.
	attemptsMin = 32

	// The pause between rounds doubles while no retry succeeds. Large records lengthen it, to spare the object store. It
	// stays below the 30 s for which a health report shows a failure, so that the report does not flicker.
	retryPauseMinMs = 100
	retryPauseMaxMs = 20_000
	retryBytesPerMs = 4 << 10

	// parkedReadsMax bounds the reads of one Scan for parked records, because the consumers' scans wait meanwhile.
	parkedReadsMax = 16
)

// Target identifies a place that takes a copy of a dead letter.
type Target [16]byte

// attempt is what is known of a parked record that has begun to move at least once.
type attempt struct {
	bytes   int      // of the record
	reached []Target // these have a durable copy; never changed in place
	shared  bool     // another attempt has the same reached slice, so its memory is not counted again
	refused bool     // the latest move found no room or no route, as opposed to an outage
}

func (a attempt) memory() int {
	const attemptBytes = 64
	if a.shared {
		return attemptBytes
	}
	return attemptBytes + len(a.reached)*len(Target{})
}

// parking indexes the dead letters of a queue with Policy.Parks. They are set aside until every target has a copy, so
// that a full or missing target neither loses them nor blocks the deliveries after them (rule 79). Each record is in
// exactly one of these states:
//
//	fresh   not attempted yet; it begins to move when the window of attempts has room
//	moving  in Dispatcher.moving; success finishes the record, and a failure makes it failed
//	failed  waits for the next round, which makes all failed records due
//	due     is retried in the current round, before any fresh record
//
// Only the mark in the Ledger is stored. After a load all records are fresh again, so a target may get a second copy.
type parking struct {
	all    offsetSet
	fresh  offsetSet // not attempted yet
	failed offsetSet // for the next round
	due    offsetSet // of the current round

	attempts      map[int64]attempt
	attemptBytes  int      // the size of the records in attempts
	attemptMemory int      // the heap that attempts takes
	lastReached   []Target // the latest attempt.reached, which the next attempt may share

	pauseMs int64 // 0 after a retry has succeeded
	retryAt int64 // 0 until the next round is scheduled

	weight    int64     // the sum of Record.Weight, without the unweighed records
	unweighed offsetSet // records of unknown weight, which must be read before a byte limit can admit anything
}

func (p *parking) add(r Range) {
	p.all.add(r)
	p.fresh.add(r)
	p.unweighed.add(r)
}

// remove forgets parked records. If the weight of one is still part of p.weight, the sum becomes unknown, and all other
// records must be weighed again. noteSuccess avoids that.
func (p *parking) remove(r Range) {
	unweighedBefore := p.unweighed.size
	for _, set := range [...]*offsetSet{&p.all, &p.fresh, &p.failed, &p.due, &p.unweighed} {
		set.remove(r)
	}
	if p.weight > 0 && unweighedBefore-p.unweighed.size < r.Len() {
		p.weight = 0
		p.unweighed = p.all.clone()
	}
	for offset := r.Start; offset < r.End && len(p.attempts) > 0; offset++ {
		p.forgetAttempt(offset)
	}
	if p.all.size == 0 {
		*p = parking{}
	}
}

func (p *parking) setAttempt(offset int64, a attempt) {
	p.forgetAttempt(offset)
	if p.attempts == nil {
		p.attempts = map[int64]attempt{}
	}
	p.attempts[offset] = a
	p.attemptBytes += a.bytes
	p.attemptMemory += a.memory()
}

func (p *parking) forgetAttempt(offset int64) {
	if a, found := p.attempts[offset]; found {
		delete(p.attempts, offset)
		p.attemptBytes -= a.bytes
		p.attemptMemory -= a.memory()
	}
}

func (p *parking) weigh(offset int64, r Record) {
	if p.unweighed.has(offset) {
		p.unweighed.remove(one(offset))
		p.weight += r.Weight
	}
}

// noteSuccess records that a move has succeeded. Call it before the record is removed.
func (p *parking) noteSuccess(offset int64, r Record) {
	if p.attempts[offset].refused { // its target has room again, and may have more soon
		p.pauseMs = 0
	}
	if !p.unweighed.has(offset) {
		p.unweighed.add(one(offset))
		p.weight -= r.Weight
	}
}

// next returns the record whose turn it is to move.
func (p *parking) next() (offset int64, found bool) {
	if p.due.size > 0 {
		return p.due.from(0)
	}
	if n := len(p.attempts); n < attemptsMin || n < attemptsMax && p.attemptBytes < attemptBytesMax {
		return p.fresh.from(0)
	}
	return 0, false
}

// schedule plans the next round once the current one is over, and begins it when its time has come.
func (p *parking) schedule(now int64) {
	switch {
	case p.due.size > 0 || p.failed.size == 0:
		p.retryAt = 0
	case p.retryAt == 0 && p.pauseMs == 0:
		p.retryAt = now + retryPauseMinMs
	case p.retryAt == 0:
		p.retryAt = now + min(p.pauseMs+int64(p.attemptBytes/retryBytesPerMs), retryPauseMaxMs)
	case p.retryAt <= now || p.retryAt > now+retryPauseMaxMs: // the clock may have been set back
		p.beginRound()
	}
}

func (p *parking) beginRound() {
	for run := range p.failed.within(everything) {
		p.due.add(run)
	}
	p.failed = offsetSet{}
	p.retryAt = 0
	p.pauseMs = min(2*max(p.pauseMs, retryPauseMinMs), moveRetryMs)
}

func (p *parking) memory() int {
	return p.all.memory() + p.fresh.memory() + p.unweighed.memory() + p.attemptMemory
}

// Parked returns how many dead letters wait for their targets, or are on their way there.
func (d *Dispatcher) Parked() int64 { return d.parked.all.size }

// RetryParked ends the pause before the next round.
func (d *Dispatcher) RetryParked() { d.parked.beginRound() }

// ParkedMayMove reports whether another attempt could move a parked record: one is ready for its attempt, or the latest
// attempt of one has not ended in a refusal.
func (d *Dispatcher) ParkedMayMove() bool {
	for _, a := range d.parked.attempts {
		if !a.refused {
			return true
		}
	}
	_, found := d.parked.next()
	return found
}

// NoteAttempt records the result of a failed move of a parked record. Call it before Moved. reached lists all targets
// that have a copy by now, so that the retry skips them. refused means that the others are full, or that there is none.
func (d *Dispatcher) NoteAttempt(offset int64, reached []Target, refused bool) {
	p := &d.parked
	a, found := p.attempts[offset]
	if !found { // the record was finished meanwhile
		return
	}
	// The dead letters of a wide fanout all have the same list, which they share.
	a.shared = slices.Equal(reached, p.lastReached)
	if !a.shared {
		p.lastReached = reached
	}
	a.reached = p.lastReached
	a.refused = refused
	p.setAttempt(offset, a)
}

// park takes a dead record out of the consumers' line. Unlike a move, that never stops the Scan.
func (d *Dispatcher) park(s *Scan, e Entry, r Record) {
	d.set(Entry{e.Range, Lease{Count: e.Count, Until: parkedUntil}})
	d.parked.weigh(e.Start, r)
	if next, found := d.parked.next(); found && next == e.Start && d.canMove(s) {
		d.moveParked(s, e.Start, r)
	}
}

func (d *Dispatcher) moveParked(s *Scan, offset int64, r Record) {
	p := &d.parked
	lease := d.leases.get(offset)
	_, moving := d.moving[offset]
	if !invariant.Holds(lease.Until == parkedUntil && !moving, invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "offset %d with %v is not parked, or moves twice", offset, lease)
	}
	if p.fresh.has(offset) {
		p.fresh.remove(one(offset))
		p.setAttempt(offset, attempt{bytes: r.Size})
	}
	p.due.remove(one(offset))
	reason := Expired
	if lease.Count == Rejected {
		reason = Refused
	} else if s.exhausts(lease) {
		reason = Exhausted
	}
	d.move(s, Move{offset, reason}, r)
}

// Reached returns the targets that need no other copy of a moving record, and false unless the record is parked.
func (d *Dispatcher) Reached(offset int64) (reached []Target, parked bool) {
	a, parked := d.parked.attempts[offset]
	return a.reached, parked
}

// advanceParked begins the moves of parked records that are due. It does so only in a Tidy without Scan.Admit, so that
// it keeps no consumer or publisher waiting.
func (d *Dispatcher) advanceParked(s *Scan, log Log, now int64) (missing int64, more bool) {
	if s.Mode != Tidy || len(s.Admit) > 0 {
		return 0, false
	}
	if s.DropDead && d.Parked() > 0 {
		d.dropParked()
	}
	d.parked.schedule(now)
	s.wakeBy(d.parked.retryAt)
	for d.canMove(s) {
		offset, found := d.parked.next()
		if !found {
			break
		}
		switch r, known := log(offset); {
		case !known:
			s.wakeBy(now)
			return offset, s.takeParkedRead()
		case r.Gap > 0:
			s.wakeBy(now) // this may end a round, and no move would cause the Scan that plans the next
			d.finish(Range{offset, offset + r.Gap})
		default:
			d.moveParked(s, offset, r)
		}
	}
	return 0, false
}

// lacksParkedWeights reports whether Scan.Admit must wait for weighParked.
func (d *Dispatcher) lacksParkedWeights(s *Scan) bool {
	return len(s.Admit) > 0 && s.Length != nil && s.Length.Bytes >= 0 && d.parked.unweighed.size > 0
}

// weighParked reads the records that an earlier leader has parked.
func (d *Dispatcher) weighParked(s *Scan, log Log) (missing int64, more bool) {
	for d.lacksParkedWeights(s) {
		offset, _ := d.parked.unweighed.from(0)
		r, known := log(offset)
		if !known {
			return offset, s.takeParkedRead()
		}
		d.parked.weigh(offset, r)
		if moving, found := d.moving[offset]; found { // Moved subtracts the weight that it finds there
			moving.Weight = r.Weight
			d.moving[offset] = moving
		}
	}
	return 0, false
}

// takeParkedRead reports whether the Scan may ask for another parked record.
func (s *Scan) takeParkedRead() bool {
	s.parkedReads++
	return s.parkedReads <= parkedReadsMax
}
