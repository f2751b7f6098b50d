package queue

import "slices"

// index finds the records of a Ledger by their state, so that the cost of a call depends on the records that it changes
// and not on the size of the Ledger. It is derived from the Ledger and is not stored.
type index struct {
	// ready has the records below Ledger.Next that a Scan must look at. A Scan removes a record that waits for something,
	// such as an earlier record of its key. The end of that wait adds the record again.
	ready offsetSet

	backlog  backlog
	parked   parking
	reserved offsetSet // see Dispatcher.Reserve
	settled  settledOrder

	timers                    rangeMap[*offsetSet] // the hidden records by Lease.Until
	leased, delayed, rejected offsetSet

	yielded offsetSet // the records that have yielded (see yield); they are not in ready
	yields  []yield   // oldest first; an entry is stale if its record is not in yielded

	spentAt int32
	spent   offsetSet // the records with at least spentAt deliveries, unless that is 0

	groups map[uint64][]int64 // with Policy.FIFO, the unfinished offsets of each key, ascending
	keys   int                // the number of offsets in groups
}

// yield is a record that has given up its turn after repeated deliveries, so that it does not block the queue. It is
// delivered again after the records below the offset behind.
type yield struct{ offset, behind int64 }

// unkeyed is the Lease.Key of a record without a key. A record with a key has an odd Lease.Key, and 0 means that the
// key is not known.
const unkeyed = 2

func keyOf(r Record) uint64 {
	if r.Unkeyed {
		return unkeyed
	}
	return r.Key<<1 | 1
}

func isKey(key uint64) bool { return key&1 == 1 }

// add indexes unfinished records.
func (x *index) add(e Entry) {
	switch {
	case e.Until == parkedUntil:
		x.parked.add(e.Range)
		return
	case e.Count == Rejected:
		x.rejected.add(e.Range)
	case e.Until > 0 && e.Count > 0:
		x.leased.add(e.Range)
	case e.Until > 0:
		x.delayed.add(e.Range)
	}
	if x.spentAt > 0 && e.Count >= x.spentAt {
		x.spent.add(e.Range)
	}
	for offset := e.Start; isKey(e.Key) && offset < e.End; offset++ {
		x.joinGroup(e.Key, offset)
	}
	if e.Until == 0 {
		x.ready.add(e.Range)
		return
	}
	timer := x.timers.get(e.Until)
	if timer == nil {
		timer = &offsetSet{}
		x.timers.set(one(e.Until), timer)
	}
	timer.add(e.Range)
}

// remove undoes add for the records of e, which are about to get the Lease next. It leaves them in ready.
func (x *index) remove(e Entry, next Lease) {
	if e.Until == parkedUntil {
		x.parked.remove(e.Range)
	}
	for _, set := range [...]*offsetSet{&x.leased, &x.delayed, &x.rejected, &x.yielded, &x.spent} {
		set.remove(e.Range)
	}
	if timer := x.timers.get(e.Until); timer != nil {
		timer.remove(e.Range)
		if timer.size == 0 {
			x.timers.set(one(e.Until), nil)
		}
	}
	if isKey(e.Key) && next.Key != e.Key {
		x.leaveGroup(e.Key, e.Range)
	}
}

func (x *index) joinGroup(key uint64, offset int64) {
	if x.groups == nil {
		x.groups = map[uint64][]int64{}
	}
	if at, found := slices.BinarySearch(x.groups[key], offset); !found {
		x.groups[key] = slices.Insert(x.groups[key], at, offset)
		x.keys++
	}
}

func (x *index) leaveGroup(key uint64, r Range) {
	group, n := x.groups[key], int(r.Len())
	at, _ := slices.BinarySearch(group, r.Start)
	copy(group[n:], group[:at]) // records finish near the front
	group = group[n:]
	x.keys -= n
	switch {
	case x.keys == 0:
		x.groups = nil
	case len(group) == 0:
		delete(x.groups, key)
	default:
		x.groups[key] = group
		x.reconsider(group[0])
	}
}

// reconsider makes a record ready again that a Scan may have set aside behind another record with the same key. A
// record that is leased, delayed or has yielded stays as it is.
func (x *index) reconsider(offset int64) {
	if !x.leased.has(offset) && !x.delayed.has(offset) && !x.yielded.has(offset) {
		x.ready.add(one(offset))
	}
}

// reveal ends the leases and delays that are over.
func (x *index) reveal(now int64) {
	for timer := range x.timers.within(Range{0, now + 1}) {
		for run := range timer.value.within(everything) {
			x.leased.remove(run)
			x.delayed.remove(run)
			x.ready.add(run)
		}
		x.timers.set(timer.Range, nil)
	}
}

// setAside keeps scans from a record until it changes or is reconsidered.
func (x *index) setAside(offset int64) {
	x.withdraw(one(offset))
	x.yielded.remove(one(offset))
}

// withdraw removes records from the sets in which a Scan looks for candidates.
func (x *index) withdraw(r Range) {
	x.unlistUnread(r)
	x.reserved.remove(r)
	x.ready.remove(r)
}

func (x *index) dropStaleYields() {
	if x.yielded.size == 0 {
		x.yields = nil
	}
	for len(x.yields) > 0 && !x.yielded.has(x.yields[0].offset) {
		x.yields = x.yields[1:]
	}
}

func (x *index) memory() int {
	const timerBytes, yieldBytes, groupBytes, keyBytes = 128, 16, 56, 12
	hidden := x.leased.memory() + x.delayed.memory()
	return x.ready.memory() + 2*hidden + x.timers.pieces*timerBytes + cap(x.yields)*yieldBytes +
		len(x.groups)*groupBytes + x.keys*keyBytes + x.backlog.memory() + x.parked.memory() + x.settled.memory()
}
