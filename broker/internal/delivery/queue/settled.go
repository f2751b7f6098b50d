package queue

// This file keeps the order in which consumers have settled records, where RabbitMQ does: dead letters leave in the
// order of their rejections, and a quorum queue redelivers in the order of the returns. That order is not stored, so
// after a load such records go by their offsets.

// lineSlack is how many entries a line may have beyond twice those that counted at its last compaction.
const lineSlack = 64

// line lists offsets in the order in which they were last added. Entries become stale without notice, so its user says
// which of them wait.
type line struct {
	offsets []int64
	places  map[int64]int // the index of each offset's latest entry
	passed  int           // no entry before this index waits
	counted int           // the entries that the last compaction kept
}

func (l *line) add(offset int64) {
	if l.places == nil {
		l.places = map[int64]int{}
	}
	l.places[offset] = len(l.offsets)
	l.offsets = append(l.offsets, offset)
}

func (l *line) has(offset int64) bool {
	_, found := l.places[offset]
	return found
}

// next returns the first offset that waits from the index *at on, and moves *at to it.
func (l *line) next(at *int, waits func(offset int64) bool) (offset int64, found bool) {
	for *at = max(*at, l.passed); *at < len(l.offsets); *at++ {
		offset = l.offsets[*at]
		if l.places[offset] == *at && waits(offset) {
			return offset, true
		}
		if *at == l.passed {
			l.passed++
		}
	}
	return 0, false
}

// compact forgets the repeated entries and the finished records, once they may be the majority. It changes the indexes.
func (l *line) compact(open *offsetSet) {
	if len(l.offsets) < 2*l.counted+lineSlack && open.size > 0 {
		return
	}
	var kept line
	for i, offset := range l.offsets {
		if l.places[offset] == i && open.has(offset) {
			kept.add(offset)
		}
	}
	kept.counted = len(kept.offsets)
	*l = kept
}

func (l *line) memory() int {
	const offsetBytes, placeBytes = 8, 32
	return cap(l.offsets)*offsetBytes + len(l.places)*placeBytes
}

// settledOrder is what a Dispatcher remembers of the order of settlements.
type settledOrder struct {
	unsorted []Range // rejected or released since the last Advance, whose Policy says where they belong
	dead     line    // they are to move as dead letters
	returned line    // they are listed together and, with Policy.ReturnsFirst, delivered before all others
}

func (o *settledOrder) note(offset int64) {
	if n := len(o.unsorted); n > 0 && o.unsorted[n-1].End == offset {
		o.unsorted[n-1].End++
		return
	}
	o.unsorted = append(o.unsorted, one(offset))
}

func (o *settledOrder) memory() int {
	const rangeBytes = 16
	return cap(o.unsorted)*rangeBytes + o.dead.memory() + o.returned.memory()
}

// sortSettled puts the records that consumers have given back into their lines.
func (d *Dispatcher) sortSettled(s *Scan) {
	o := &d.settled
	for _, r := range o.unsorted {
		for offset := r.Start; offset < r.End && !s.FIFO; offset++ {
			switch lease := d.leases.get(offset); {
			case lease.Count == Rejected, s.ReturnsFirst && s.exhausts(lease):
				o.dead.add(offset)
			case s.ReturnsFirst, s.DropHead && s.Prioritized:
				o.returned.add(offset)
			}
		}
	}
	o.unsorted = nil
	o.dead.compact(&d.open)
	o.returned.compact(&d.open)
	s.returnAt = 0
	s.shedAt = 0
}

// isVisible reports whether a record waits in the queue: it is neither held, hidden, moving nor finished.
func (d *Dispatcher) isVisible(offset int64) bool {
	_, moving := d.moving[offset]
	return !moving && (d.ready.has(offset) || d.backlog.all.has(offset))
}

// advanceDead begins the moves of the settled dead letters, before the rest of the Scan can reach them in log order. If
// it stops for lack of room for moves, the rest of the Scan has none either.
func (d *Dispatcher) advanceDead(s *Scan, log Log, now int64) (missing int64, lacks bool) {
	isDead := func(offset int64) bool { return d.isVisible(offset) && s.exhausts(d.leases.get(offset)) }
	for at := 0; s.Mode != Survey && !s.stopped && (s.Parks || d.canMove(s)); at++ {
		offset, found := d.settled.dead.next(&at, isDead)
		if !found {
			break
		}
		r, known := log(offset)
		switch {
		case !known:
			return offset, true
		case r.Gap > 0:
			d.finish(Range{offset, offset + r.Gap})
		default:
			d.decide(s, Entry{one(offset), d.leases.get(offset)}, r, now)
			d.setAside(offset)
		}
	}
	return 0, false
}

// advanceReturned examines the returned records of a queue without a backlog.
func (d *Dispatcher) advanceReturned(s *Scan, log Log, now int64) (missing int64, lacks bool) {
	for ; s.ReturnsFirst && s.Mode != Survey && s.inOrder && !s.stopped; s.returnAt++ {
		offset, found := d.settled.returned.next(&s.returnAt, d.isVisible)
		if !found {
			break
		}
		if s.examined.has(offset) { // reading it again after each pause could keep the Scan from ever ending
			continue
		}
		if missing, lacks = d.examine(s, offset, log, now); lacks {
			return missing, true
		}
	}
	return 0, false
}

// listReturned adds all returned records to the backlog. If shed saw only some, it would drop them in log order.
func (d *Dispatcher) listReturned(s *Scan, log Log, now int64) (missing int64, lacks bool) {
	for at := 0; !s.stopped; at++ {
		offset, found := d.settled.returned.next(&at, d.isVisible)
		if !found {
			break
		}
		if !d.ready.has(offset) || s.examined.has(offset) {
			continue
		}
		r, known := log(offset)
		if !known {
			return offset, true
		}
		d.listOrDecide(s, Entry{one(offset), d.leases.get(offset)}, r, now)
	}
	return 0, false
}

// goesFirst reports whether a record has its place in the line of returned records.
func (d *Dispatcher) goesFirst(s *Scan, offset int64) bool {
	return s.ReturnsFirst && d.settled.returned.has(offset)
}

// firstReturned returns the first listed record that has returned and is not in skip. at is a place in their line.
func (d *Dispatcher) firstReturned(at *int, skip *offsetSet) (offset int64, found bool) {
	for ; ; *at++ {
		offset, found = d.settled.returned.next(at, d.isVisible)
		if !found || d.backlog.all.has(offset) && !skip.has(offset) {
			return offset, found
		}
	}
}

// reserveReturned saves a returned record from the length limit if a consumer has room for it, and reports whether it
// has. RabbitMQ serves the consumers of a quorum queue before it applies the limit.
func (d *Dispatcher) reserveReturned(s *Scan, offset int64, r Record) bool {
	if !d.goesFirst(s, offset) || d.reserved.size >= int64(d.Holds.Demand().Room) {
		return false
	}
	d.unlist(offset, r)
	d.reserved.add(one(offset))
	d.list(offset, r)
	return true
}
