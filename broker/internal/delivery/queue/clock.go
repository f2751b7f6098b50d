package queue

import "slices"

// FollowClock moves every deadline by stepMs, because the wall clock that now shows now differs by that much from the
// one that set the deadlines. Each lease and delay keeps the time that it had left.
func (d *Dispatcher) FollowClock(stepMs, now int64) {
	var changes []Entry
	for p := range d.leases.within(everything) {
		if lease := p.value.afterStep(stepMs, now); lease != p.value {
			changes = append(changes, Entry{p.Range, lease})
		}
	}
	for _, change := range changes {
		d.set(change)
	}
	d.moveSpills(stepMs, now)
	d.moveFailures = moveFailures{}
	d.reservedUntil = min(d.reservedUntil, now+reservationMs)
	for _, h := range d.Holds.list {
		h.askedAt = min(h.askedAt, now)
	}
}

func (l Lease) afterStep(stepMs, now int64) Lease {
	if l.First > now {
		l.First = max(l.First+stepMs, uncopiedFirst+1)
	}
	switch {
	case l.Until <= parkedUntil:
	case l.Until+stepMs > now:
		l.Until += stepMs
	case l.Until > now: // it was over, and would seem to last again
		l.Until = 0
	}
	return l
}

func (d *Dispatcher) moveSpills(stepMs, now int64) {
	if len(d.Spilled) == 0 {
		return
	}
	spilled := slices.DeleteFunc(slices.Clone(d.Spilled), func(s Spill) bool { return s.Due+stepMs <= now })
	for i := range spilled {
		spilled[i].Due += stepMs
	}
	d.Spilled = spilled
	d.summaryChanged = true
}

// HasDeadlines reports whether the Ledger may have a time of the wall clock.
func (l *Ledger) HasDeadlines() bool { return l.leases.pieces > 0 || len(l.Spilled) > 0 }
