package queue

import (
	"cmp"
	"slices"
)

// reservationMs is how long a record stays reserved after the consumers' room for it has gone. That gives a consumer's
// connection time to drain, or lets it get its turn at a shared prefetch limit.
const reservationMs = 1000

// backlog has the visible records of a queue with priorities or a length limit. Such a queue must read every record
// before it knows which comes first, or whether it is full. To list a record is to move it from index.ready to the
// backlog, once a scan has read its priority and size.
//
// The backlog is not stored: after a load, scans read the records again. A record that becomes visible again is also
// read again, so that the backlog need not keep the size of each.
type backlog struct {
	all    offsetSet
	levels []*level // highest priority first

	counted offsetSet // those of all that count towards the length limit: the ones not reserved for a consumer
	bytes   int64     // the sum of Record.Weight over counted
	stale   bool      // bytes still includes records that have left, so the next Scan must list all again

	leaving offsetSet // records that are moving because the queue was too long
	read    int       // the bytes listed since a Scan last ended; see listingBytes
	taken   int64     // deliveries so far
}

// level is the records of one priority.
type level struct {
	priority int16
	offsetSet
}

func (b *backlog) level(priority int16) *level {
	at, found := slices.BinarySearchFunc(b.levels, priority, func(l *level, priority int16) int {
		return cmp.Compare(priority, l.priority)
	})
	if !found {
		b.levels = slices.Insert(b.levels, at, &level{priority: priority})
	}
	return b.levels[at]
}

// list moves a ready record to the backlog.
func (d *Dispatcher) list(offset int64, r Record) {
	b := &d.backlog
	d.extend(offset + 1)
	d.ready.remove(one(offset))
	b.all.add(one(offset))
	b.level(r.Priority).add(one(offset))
	if !d.reserved.has(offset) {
		b.counted.add(one(offset))
		b.bytes += r.Weight
	}
}

// unlist undoes list.
func (d *Dispatcher) unlist(offset int64, r Record) {
	b := &d.backlog
	if b.counted.has(offset) {
		b.counted.remove(one(offset))
		b.bytes -= r.Weight
	}
	d.unlistUnread(one(offset))
}

// unlistUnread moves the listed records of a range back to ready. It does not know their weights, so it may mark the
// backlog as stale.
func (x *index) unlistUnread(r Range) {
	b := &x.backlog
	if b.all.size == 0 {
		return
	}
	before := b.counted.size
	for run := range b.all.within(r) {
		x.ready.add(run)
		b.all.remove(run)
		b.counted.remove(run)
		for _, l := range b.levels {
			l.remove(run)
		}
	}
	b.stale = b.stale || b.counted.size < before && b.bytes > 0
	if b.counted.size == 0 {
		b.bytes, b.stale = 0, false
	}
}

// head returns the first record of the highest priority, leaving out those in skip.
func (b *backlog) head(skip *offsetSet) (offset int64, found bool) {
	for _, l := range b.levels {
		offset, found = l.from(0)
		for found && skip.has(offset) {
			offset, found = l.from(skip.gapFrom(offset))
		}
		if found {
			return offset, true
		}
	}
	return 0, false
}

func (b *backlog) memory() int {
	const levelBytes = 64
	bytes := b.all.memory() + b.counted.memory()
	for _, l := range b.levels {
		bytes += levelBytes + l.memory()
	}
	return bytes
}

// Listed returns how many records another load would have to read again.
func (d *Dispatcher) Listed() int64 { return d.backlog.all.size }

// Reserve notes the records that have arrived below end. Call it before the holders' room changes. A record for which a
// consumer had room on its arrival is reserved: it counts as delivered at once, and so not towards a length limit or a
// TTL of 0, however many records arrive in one write (rule 104). A reservation outlasts that room by reservationMs.
func (d *Dispatcher) Reserve(end, now int64) {
	room := int64(d.Holds.Demand().Room)
	switch {
	case d.reserved.size <= room:
		d.reservedUntil = 0
	case d.reservedUntil == 0:
		d.reservedUntil = now + reservationMs
	case d.reservedUntil <= now:
		d.keepReserved(room)
		d.reservedUntil = 0
	}
	// The records that were waiting before have the first claim on the room. The new ones get the rest.
	start := max(d.arrived, d.Next)
	waiting := d.ready.size + d.backlog.all.size + start - d.Next
	d.reserved.add(Range{start, min(end, start+room-waiting)})
	d.arrived = max(start, end)
}

// keepReserved ends all reservations but the first n.
func (d *Dispatcher) keepReserved(n int64) {
	for run := range d.reserved.within(everything) {
		kept := min(n, run.Len())
		n -= kept
		run.Start += kept
		d.reserved.remove(run)
		d.unlistUnread(run) // the next Scan counts them
	}
}
