package queue

import "github.com/weirmq/weir/internal/invariant"

const (
	// listingBytes is how much a Scan lists before it delivers, so that a long backlog is served while it is read after
	// a load. A record counts for at most listingRecordBytes, so that a few large ones are still put in order.
	listingBytes, listingRecordBytes = 8 << 20, 64 << 10
	// crowdedBacklogBytes is the memory that a backlog gets with Policy.Crowded.
	crowdedBacklogBytes = 1 << 20
	// priorityRunsMax bounds the stored state, in which each record that has overtaken another leaves a gap.
	priorityRunsMax = 1 << 18
)

// unlisted is a record that a Scan has taken out of the backlog to examine it.
type unlisted struct {
	offset int64
	Record
}

// advanceListed is Advance for a queue with a backlog.
func (d *Dispatcher) advanceListed(s *Scan, log Log, now int64) (missing int64, more bool) {
	b := &d.backlog
	s.YieldAfter = 0 // a record keeps its priority
	for run := range d.yielded.within(everything) {
		d.yielded.remove(run)
		d.ready.add(run)
	}
	if b.stale {
		d.unlistUnread(everything)
	}
	s.at = 0 // records may have returned while the caller was reading
	for !s.stopped {
		if missing, more = d.listReady(s, log, now); more {
			return missing, true
		}
		offset, found := d.nextListed(s)
		if !found || s.stopped {
			break
		}
		r, known := log(offset)
		if !known {
			s.listed = b.all.size
			return offset, true
		}
		d.examineListed(s, offset, r, now)
	}
	for _, u := range s.unlisted {
		if _, moving := d.moving[u.offset]; !moving && d.ready.has(u.offset) {
			d.list(u.offset, u.Record)
		}
	}
	b.read = 0
	d.admit(s, now)
	return 0, false
}

// listReady lists the visible records in log order, and after each sheds what no longer fits.
func (d *Dispatcher) listReady(s *Scan, log Log, now int64) (missing int64, lacks bool) {
	b := &d.backlog
	for !s.stopped {
		if missing, lacks = d.shed(s, log, now); lacks {
			return missing, true
		}
		offset, found := d.ready.from(s.at)
		if !found {
			offset = max(s.at, d.Next)
		}
		_, moving := d.moving[offset]
		switch isFurther := b.all.size > 0 && offset >= b.all.end(); {
		case offset >= s.End:
			s.at = s.End
			return 0, false
		case moving || d.Holds.all.has(offset):
			d.setAside(offset)
		case s.examined.has(offset):
		case isFurther && s.Crowded && b.memory() >= crowdedBacklogBytes:
			s.Behind, s.Unordered = true, true
			return 0, false
		case isFurther && b.read >= listingBytes:
			s.Behind = true
			return 0, false
		default:
			r, known := log(offset)
			if !known {
				return offset, true
			}
			d.listOrDecide(s, Entry{one(offset), d.leases.get(offset)}, r, now)
		}
		s.at = offset + 1
	}
	return 0, false
}

func (d *Dispatcher) listOrDecide(s *Scan, e Entry, r Record, now int64) {
	d.backlog.read += min(r.Size, listingRecordBytes)
	switch {
	case r.Gap > 0:
		d.finish(Range{e.Start, e.Start + r.Gap})
	case r.Due > now && e.Count == 0, s.exhausts(e.Lease):
		d.decide(s, e, r, now)
		if s.stopped && d.backlog.all.size > 0 { // it cannot move yet, which ends only the listing
			s.stopped, d.backlog.read = false, listingBytes
			s.examined.add(e.Range)
		}
	default:
		d.list(e.Start, r)
	}
}

// shed drops or moves records from the head until the queue fits its Length. If dead letters cannot keep up, the queue
// stays too long, and its consumers are served.
func (d *Dispatcher) shed(s *Scan, log Log, now int64) (missing int64, lacks bool) {
	b := &d.backlog
	for s.DropHead && !b.stale && !s.Length.fits(b.counted.size, b.bytes) && d.canMove(s) {
		offset, found := b.head(&d.reserved)
		if !invariant.Holds(found && b.counted.has(offset), invariant.DeliveryTransition) {
			invariant.Fail(invariant.DeliveryTransition, "offset %d is not among %d that wait", offset, b.counted.size)
		}
		r, known := log(offset)
		if !known {
			return offset, true
		}
		switch {
		case r.Gap > 0 || d.hasExpired(s, Entry{one(offset), d.leases.get(offset)}, r, now) && s.Mode != Survey:
			d.examineListed(s, offset, r, now)
		case s.MoveExpired:
			d.unlist(offset, r)
			d.move(s, Move{offset, Overflowed}, r)
			d.setAside(offset)
			b.leaving.add(one(offset))
		default:
			d.unlist(offset, r)
			d.Removed.Overflowed += d.finish(one(offset))
		}
	}
	return 0, false
}

// nextListed returns the record whose turn it is. A Tidy stops at the head, and then at the oldest of the others.
func (d *Dispatcher) nextListed(s *Scan) (offset int64, found bool) {
	b := &d.backlog
	switch {
	case s.Mode == Survey || s.tidied >= min(2, len(b.levels)):
		return 0, false
	case s.Mode != Tidy && d.limit(&s.Policy) != NoLimit:
		return d.firstTracked()
	case len(b.levels) > 1 && (d.Runs() >= priorityRunsMax || s.Crowded && d.Runs() >= crowdedEntries):
		s.Unordered = true // the oldest records close the gaps
		return b.all.from(0)
	case s.tidied > 0, s.OldestEvery > 0 && (b.taken+1)%s.OldestEvery == 0:
		return b.all.from(0)
	}
	return b.head(&offsetSet{})
}

// firstTracked prefers a listed record whose delivery takes no more memory.
func (d *Dispatcher) firstTracked() (offset int64, found bool) {
	for p := range d.leases.within(everything) {
		offset, found = d.backlog.all.from(p.Start)
		if found && offset < p.End {
			return offset, true
		}
	}
	return d.backlog.all.from(0)
}

func (d *Dispatcher) examineListed(s *Scan, offset int64, r Record, now int64) {
	if r.Gap > 0 {
		d.finish(Range{offset, offset + r.Gap})
		return
	}
	e, before := Entry{one(offset), d.leases.get(offset)}, s.found.size
	d.unlist(offset, r)
	if d.passes(s, e) {
		s.stopped = true // at a limit
	} else {
		d.decide(s, e, r, now)
	}
	if s.Mode != Look {
		d.backlog.taken += s.found.size - before
	}
	if !s.inOrder {
		s.inOrder = true
		s.tidied++
	}
	if d.ready.has(offset) {
		s.examined.add(e.Range)
		s.unlisted = append(s.unlisted, unlisted{offset, r})
	}
}
