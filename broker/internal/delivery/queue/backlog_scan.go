package queue

import "github.com/weirmq/weir/internal/invariant"

// This file is the scan of a queue with priorities or a length limit. It alternates between three steps: listReady
// reads new records into the backlog, shed removes those that exceed the length limit, and nextListed picks the record
// to deliver next.

const (
	// listingBytes is how much a Scan lists before it delivers, so that a long backlog is served while it is read after
	// a load. A record counts for at most listingRecordBytes, so that a few large ones are still put in order.
	listingBytes, listingRecordBytes = 8 << 20, 64 << 10
	// crowdedBacklogBytes is the memory that a backlog gets with Policy.Crowded.
	crowdedBacklogBytes = 1 << 20
	// priorityRunsMax bounds the runs of the stored state. Each record that overtakes another may split a run.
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
	if missing, more = d.listReturned(s, log, now); more {
		return missing, true
	}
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
	// The records that the Scan has examined and left visible return to the backlog.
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
		// A record beyond the backlog's end stays unread if memory is short, or if this Scan has listed enough.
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

// listOrDecide adds a record to the backlog, unless it is a gap, is still delayed, or has used up its deliveries.
func (d *Dispatcher) listOrDecide(s *Scan, e Entry, r Record, now int64) {
	d.backlog.read += min(r.Size, listingRecordBytes)
	switch {
	case r.Gap > 0:
		d.finish(Range{e.Start, e.Start + r.Gap})
	case r.Due > now && e.Count == 0, s.exhausts(e.Lease):
		d.decide(s, e, r, now)
		if s.stopped && d.backlog.all.size > 0 { // the record cannot move yet; that ends the listing, but not the Scan
			s.stopped, d.backlog.read = false, listingBytes
			s.examined.add(e.Range)
		}
	default:
		d.list(e.Start, r)
	}
}

// shed drops or moves records from the head until the queue fits its Length. If the moves of dead letters cannot keep
// up, shed stops early: the queue stays too long, and its consumers are still served.
func (d *Dispatcher) shed(s *Scan, log Log, now int64) (missing int64, lacks bool) {
	b := &d.backlog
	for s.DropHead && !b.stale && !s.Length.fits(b.counted.size, b.bytes) && d.canMove(s) {
		offset, found := d.head(s, &s.shedAt, &d.reserved)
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
		case d.reserveReturned(s, offset, r):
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

// head returns the first record that goes first, or else the first of the highest priority, leaving out those in skip.
func (d *Dispatcher) head(s *Scan, returnAt *int, skip *offsetSet) (offset int64, found bool) {
	if s.ReturnsFirst {
		offset, found = d.firstReturned(returnAt, skip)
	}
	if found {
		return offset, true
	}
	return d.backlog.head(skip)
}

// nextListed returns the record whose turn it is: normally the head. A Tidy looks only as far as the first deliverable
// record in that order and then, if there are several priorities, the oldest one.
func (d *Dispatcher) nextListed(s *Scan) (offset int64, found bool) {
	b := &d.backlog
	switch {
	case s.Mode == Survey || s.tidied >= min(2, len(b.levels)):
		return 0, false
	case s.Mode != Tidy && d.limit(&s.Policy) != NoLimit:
		return d.firstTracked()
	case len(b.levels) > 1 && (d.Runs() >= priorityRunsMax || s.Crowded && d.Runs() >= crowdedEntries):
		s.Unordered = true // delivering the oldest records merges the runs
		return b.all.from(0)
	case s.tidied > 0:
		return b.all.from(0)
	}
	offset, found = d.head(s, &s.returnAt, &offsetSet{})
	if s.OldestEvery > 0 && (b.taken+1)%s.OldestEvery == 0 && !d.goesFirst(s, offset) {
		return b.all.from(0)
	}
	return offset, found
}

// firstTracked is for a queue at its memory limit. It returns the first listed record that already has a Lease, because
// its delivery takes no more memory, or else the oldest listed record.
func (d *Dispatcher) firstTracked() (offset int64, found bool) {
	for p := range d.leases.within(everything) {
		offset, found = d.backlog.all.from(p.Start)
		if found && offset < p.End {
			return offset, true
		}
	}
	return d.backlog.all.from(0)
}

// examineListed takes a record out of the backlog, and decides what happens to it. If it stays visible, it is noted in
// s.unlisted, and advanceListed lists it again at the end.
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
	if s.Mode != Look && !d.goesFirst(s, offset) {
		d.backlog.taken += s.found.size - before
	}
	if !s.inOrder { // a Tidy has stopped at this record
		s.inOrder = true
		s.tidied++
	}
	if d.ready.has(offset) {
		s.examined.add(e.Range)
		s.unlisted = append(s.unlisted, unlisted{offset, r})
	}
}
