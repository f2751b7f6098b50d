package queue

import "slices"

// SetBack moves every deadline ms earlier, because the wall clock that set it is that much ahead of the one that now
// shows now. Each lease and delay keeps the time that it had left, instead of also waiting for the difference.
func (d *Dispatcher) SetBack(ms, now int64) {
	var changes []Entry
	for p := range d.leases.within(everything) {
		if lease := p.value.setBack(ms, now); lease != p.value {
			changes = append(changes, Entry{p.Range, lease})
		}
	}
	for _, change := range changes {
		d.set(change)
	}
	d.setSpillsBack(ms, now)
	d.moveFailures = moveFailures{}
	d.reservedUntil = min(d.reservedUntil, now+reservationMs)
	for _, h := range d.Holds.list {
		h.askedAt = min(h.askedAt, now)
	}
}

func (l Lease) setBack(ms, now int64) Lease {
	if l.First > now {
		l.First = max(l.First-ms, 1)
	}
	switch {
	case l.Until <= now: // it is over by either clock, or the record is parked
	case l.Until-ms <= now:
		l.Until = 0
	default:
		l.Until -= ms
	}
	return l
}

func (d *Dispatcher) setSpillsBack(ms, now int64) {
	if len(d.Spilled) == 0 {
		return
	}
	spilled := slices.DeleteFunc(slices.Clone(d.Spilled), func(s Spill) bool { return s.Due-ms <= now })
	for i := range spilled {
		spilled[i].Due -= ms
	}
	d.Spilled = spilled
	d.summaryChanged = true
}

// HasDeadlines reports whether the Ledger may have a time of the wall clock.
func (l *Ledger) HasDeadlines() bool { return l.leases.pieces > 0 || len(l.Spilled) > 0 }
