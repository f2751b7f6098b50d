package queue

import "github.com/weirmq/weir/internal/invariant"

// Purged is a Lease.Count that finishes a range as Done does, and raises Ledger.Purged to its end.
const Purged = -2

// Lease is the state of an unfinished record. Times are Unix milliseconds. The zero value was never delivered.
type Lease struct {
	Count int32  // deliveries so far, without one that is held now; in a change it may be Done or Purged
	Until int64  // when it is visible again; 0 if it has no lease or delay (see also parkedUntil)
	First int64  // when it was first delivered (see also movedFirst)
	Key   uint64 // with Policy.FIFO, so that a load need not read the record; see keyOf
}

// These values of Lease.First mark a delivered record whose move has begun. Older leaders read them as a time before
// the record was sent, so they need no feature level.
const (
	movedFirst    = 1 // the write that precedes each attempt stores it
	uncopiedFirst = 2 // every attempt so far has certainly stored no copy
)

// isDead reports whether a record is parked, or was delivered and has begun to move. Its last lease must stay over, or
// a consumer could finish a dead letter within a lease.
func (l Lease) isDead() bool { return l.mayBeCopied() || l.First == uncopiedFirst }

// mayBeCopied reports whether a dead record may have a copy, which a move that has failed or has lost its leader can
// leave. A consumer that accepted it would finish a message that is also a dead letter (rule 79).
func (l Lease) mayBeCopied() bool { return l.First == movedFirst || l.Until == parkedUntil }

// Entry is a range of records with the same state, or the change that gives them that state.
type Entry struct {
	Range
	Lease
}

// Valid reports whether r has offsets, and only such as a queue tracks.
func (r Range) Valid() bool { return 0 <= r.Start && r.Start < r.End && r.End <= MaxOffset }

// Valid reports whether Ledger.Apply accepts e.
func (e Entry) Valid() bool {
	return e.Range.Valid() && e.Count >= Purged && e.Until >= 0 && e.First >= 0
}

// Summary is the part of a Ledger that is small, and is written whole. Its slices are never changed in place.
type Summary struct {
	Holders []Holder // all that may hold records
	// Uncertain is the offset below which a holder that has vanished may have delivered records. Their Lease.Count may
	// therefore be too low.
	Uncertain int64
	Spilled   []Spill // ascending
}

// IsZero reports whether there is nothing to store.
func (s *Summary) IsZero() bool { return len(s.Holders)+len(s.Spilled) == 0 && s.Uncertain == 0 }

// Spill counts delayed records that were moved out of the log, to the delay topic. Count of them return by the time
// Due, in Unix milliseconds.
type Spill struct{ Due, Count int64 }

// CountSpilled returns how many delayed records wait outside the log.
func (s *Summary) CountSpilled(now int64) (n int64) {
	for _, spill := range s.Spilled {
		if spill.Due > now {
			n += spill.Count
		}
	}
	return n
}

// Ledger is the stored state of a Dispatcher. Its size depends on the records in flight, not on the backlog.
//
// The leader and the state's owner each have a copy, and both change theirs with Apply. The owner gets the leader's
// changes in order, so the stored copy always describes an earlier state of the leader, from which a new leader can
// continue.
type Ledger struct {
	Next   int64 // offsets from here on have the zero Lease
	Purged int64 // the log's end at the latest purge
	// Written is what the wall clock that has set the deadlines showed at the latest write, or 0 if that is unknown. Only
	// the stored copy has it.
	Written int64
	Summary

	open   offsetSet       // the unfinished records below Next
	leases rangeMap[Lease] // the state of the records in open
}

// Clone returns a Ledger that later changes of l leave alone.
func (l *Ledger) Clone() Ledger {
	return Ledger{l.Next, l.Purged, l.Written, l.Summary, l.open.clone(), l.leases.clone()}
}

// Entries yields the unfinished records below Next, ascending. Adjacent entries have different leases.
func (l *Ledger) Entries(yield func(Entry) bool) {
	for run := range l.open.within(everything) {
		for run.Len() > 0 {
			p := l.leases.first(run)
			if !yield(Entry{p.Range, p.value}) {
				return
			}
			run.Start = p.End
		}
	}
}

// HasKeys reports whether any Lease has a Key.
func (l *Ledger) HasKeys() bool {
	for p := range l.leases.within(everything) {
		if p.value.Key != 0 {
			return true
		}
	}
	return false
}

// Runs returns an upper bound of the number of runs of consecutive unfinished records.
func (l *Ledger) Runs() int { return l.open.runs() }

// Memory estimates the bytes of heap.
func (l *Ledger) Memory() int {
	const leaseBytes, summaryBytes = 56, 24
	return l.open.memory() + l.leases.pieces*leaseBytes + (len(l.Holders)+len(l.Spilled))*summaryBytes
}

// Floor returns the lowest offset that is not finished.
func (l *Ledger) Floor() int64 {
	if floor, found := l.open.from(0); found {
		return floor
	}
	return l.Next
}

// Apply makes a valid change.
func (l *Ledger) Apply(change Entry) {
	if !invariant.Holds(change.Range.Valid(), invariant.LedgerOrder) {
		invariant.Fail(invariant.LedgerOrder, "the change %v has no offsets", change)
	}
	l.open.add(Range{l.Next, change.Start})
	l.Next = max(l.Next, change.End)
	if change.Count == Purged {
		l.Purged = max(l.Purged, change.End)
	}
	if change.Count < 0 {
		l.open.remove(change.Range)
		l.leases.set(change.Range, Lease{})
		return
	}
	l.open.add(change.Range)
	l.leases.set(change.Range, change.Lease)
}

// Truncate forgets the offsets from end on, which the log has lost and will give to other records.
func (l *Ledger) Truncate(end int64) {
	if end >= l.Next {
		return
	}
	l.Apply(Entry{Range{end, l.Next}, Lease{Count: Done}})
	l.Next, l.Purged = end, min(l.Purged, end)
}

// lease returns the state of a record, and false if it is finished.
func (l *Ledger) lease(offset int64) (Lease, bool) {
	if offset < 0 || offset >= l.Next {
		return Lease{}, offset >= 0
	}
	return l.leases.get(offset), l.open.has(offset)
}

// IsUnfinished reports whether the record at an offset may still be delivered. That includes the offsets that the log
// has yet to reach.
func (l *Ledger) IsUnfinished(offset int64) bool { return l.unfinishedFrom(offset) == offset }

// unfinishedFrom returns the lowest unfinished offset at or above another.
func (l *Ledger) unfinishedFrom(offset int64) int64 {
	if next, found := l.open.from(offset); found {
		return next
	}
	return max(offset, l.Next)
}

// Progress returns which offsets are finished, for monitoring.
func (l *Ledger) Progress() Progress {
	p := Progress{Floor: l.Floor()}
	at := p.Floor
	for run := range l.open.within(everything) {
		if at < run.Start {
			p.Runs = append(p.Runs, Run{run.Start - at, Done})
		}
		p.Runs, at = append(p.Runs, Run{Length: run.Len()}), run.End
	}
	if at < l.Next {
		p.Runs = append(p.Runs, Run{l.Next - at, Done})
	}
	return p
}
