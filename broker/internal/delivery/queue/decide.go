package queue

import (
	"slices"

	"github.com/weirmq/weir/internal/invariant"
)

// This file decides what becomes of one record that a Scan has read.

// decide delays, parks, drops, moves or offers a record that has been read.
func (d *Dispatcher) decide(s *Scan, e Entry, r Record, now int64) {
	if !invariant.Holds(!d.leased.has(e.Start), invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "a scan at %d takes %v, which is leased", now, e)
	}
	switch expired := d.hasExpired(s, e, r, now); {
	case e.Until == parkedUntil: // a leader of version 0.4.0 gave it to a holder, who has returned it
		d.setAside(e.Start)
	case r.Due > now && e.Count == 0:
		d.delay(s, e, r, now)
	case s.Mode == Survey:
		d.set(e) // stored, so that no record is read twice for counting
	case s.Parks && (expired || s.exhausts(e.Lease)):
		d.park(s, e, r)
	case expired && !s.MoveExpired:
		d.Removed.Expired += d.finish(e.Range)
	case s.exhausts(e.Lease) && (s.DropExhausted || s.DropDead):
		d.Removed.Exhausted += d.finish(e.Range)
	case s.exhausts(e.Lease) && e.Count == Rejected:
		d.move(s, Move{e.Start, Refused}, r)
	case s.exhausts(e.Lease):
		d.move(s, Move{e.Start, Exhausted}, r)
	case expired:
		d.move(s, Move{e.Start, Expired}, r)
	case s.Mode == Tidy:
		s.wakeBy(r.Expires)
		s.inOrder = false
	case e.First == movedFirst && s.KeepsRejected() && s.MaxCount != Rejected: // the limit was raised too late for it
		d.move(s, Move{e.Start, Exhausted}, r)
	default:
		d.offer(s, e, r, now)
	}
}

func (d *Dispatcher) hasExpired(s *Scan, e Entry, r Record, now int64) bool {
	if r.Immediate {
		return !d.reserved.has(e.Start)
	}
	awaited := e.Count == 0 && s.AwaitedSince != 0 && s.AwaitedSince < r.Expires
	return r.Expires != 0 && r.Expires <= now && !awaited
}

// canMove reports whether another move may begin. Unless the partition is departing, one move is always allowed.
func (d *Dispatcher) canMove(s *Scan) bool {
	if s.Departing {
		return false
	}
	return len(d.moving) == 0 || !s.Crowded && d.movingBytes < max(s.MovingBytes, movingBytesMin)
}

func (d *Dispatcher) move(s *Scan, m Move, r Record) {
	if s.Departing {
		s.leave(m.Offset, r)
		return
	}
	if !d.canMove(s) {
		s.AwaitsMove = true
		s.stopped = true
		return
	}
	if d.moving == nil {
		d.moving = map[int64]Record{}
	}
	d.moving[m.Offset] = r
	d.movingBytes += moveBytes + r.Size
	d.extend(m.Offset + 1)
	d.markMoved(m.Offset)
	s.Moves = append(s.Moves, m)
}

// markMoved marks a record that has receipts before an attempt to move it.
func (d *Dispatcher) markMoved(offset int64) {
	lease := d.leases.get(offset)
	if lease.Count > 0 && !lease.mayBeCopied() {
		d.uncopied.add(one(offset))
		d.mark(offset, movedFirst)
	}
}

// NoteNoCopy records that the current attempt to move a record has certainly stored no copy. Call it before Moved.
func (d *Dispatcher) NoteNoCopy(offset int64) {
	if d.uncopied.has(offset) && d.leases.get(offset).First == movedFirst {
		d.mark(offset, uncopiedFirst)
	}
}

// mark changes only Lease.First. The index does not depend on that, so the record keeps its place there.
func (d *Dispatcher) mark(offset, first int64) {
	change := Entry{one(offset), d.leases.get(offset)}
	change.First = first
	d.Apply(change)
	d.changes = appendChange(d.changes, change)
}

// delay hides a record until it is due, or moves it to the delay topic if the ledger has too many entries.
func (d *Dispatcher) delay(s *Scan, e Entry, r Record, now int64) {
	room := d.leases.pieces < crowdedDelayRuns || d.leases.pieces < DelayRunsMax && !s.Crowded
	switch {
	case s.FIFO: // all its records have the same delay
		s.wakeBy(r.Due)
		s.inOrder = s.inOrder && s.follower != 0
	case r.Due-now <= shortDelayMs || room && !s.MoveEagerly:
		e.Until = deadline(now, r.Due-now)
		d.set(e)
	case s.MoveDelayed:
		d.move(s, Move{e.Start, Delayed}, r)
	default:
		s.WantsMoveDelayed, s.stopped = true, true
	}
}

// offer adds a deliverable record to the Scan's results, and leases or holds it if the mode says so.
func (d *Dispatcher) offer(s *Scan, e Entry, r Record, now int64) {
	if s.SizeMax > 0 && r.Size > s.SizeMax {
		d.withhold(s, r)
		return
	}
	s.bytes += r.Size
	if s.found.size > 0 && s.bytes > s.MaxBytes {
		s.stopped = true
		return
	}
	switch s.Mode {
	case Take:
		if e.Count == 0 || e.First <= uncopiedFirst {
			e.First = now / firstStepMs * firstStepMs
		}
		e.Count = min(e.Count, Rejected-2) + 1 // the count never reaches Rejected
		e.Until = deadline(now, s.LeaseMs)
		d.set(e)
	case Hold:
		e.Count = min(e.Count, Rejected-2) + 1
		d.Holds.take(s.Holder, e.Range)
	}
	s.Found = append(s.Found, e)
	s.found.add(e.Range)
	s.stopped = s.found.size >= int64(s.Max)
	if isKey(e.Key) && !s.OnePerKey {
		d.follow(s, e)
	}
}

// withhold stops a Scan before a record, which keeps its place and its delivery count.
func (d *Dispatcher) withhold(s *Scan, r Record) {
	s.stopped = true
	if s.found.size > 0 {
		return
	}
	s.Withheld = r.Size
	if s.Mode == Take {
		d.takes-- // the Scan is repeated, and must get the same turn of Rules.RetriesFirstEvery
	}
}

// follow lets a Scan deliver the next record of a key too.
func (d *Dispatcher) follow(s *Scan, e Entry) {
	group := d.groups[e.Key]
	at, _ := slices.BinarySearch(group, e.End)
	if at == len(group) {
		return
	}
	d.reconsider(group[at])
	if s.GroupBatches || group[at] < s.at {
		s.follower = group[at]
	}
}
