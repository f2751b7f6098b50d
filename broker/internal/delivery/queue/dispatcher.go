package queue

import (
	"cmp"
	"errors"
	"math"
	"math/bits"
	"slices"

	"github.com/weirmq/weir/internal/invariant"
)

// Errors of acknowledgements.
var (
	ErrReceipt     = errors.New("the receipt is of no delivery from this queue")
	ErrNotInFlight = errors.New("the message is not leased under this receipt any more")
)

const (
	// After a failed move, the record waits for as long as moves have been failing, within these bounds. So a single
	// failure costs little time, and a target that stays unavailable costs few writes.
	firstMoveRetryMs, moveRetryMs = 500, 5000
	// moveFailuresEndMs is longer than a retry and its timeout. A failure after such a gap begins a new series.
	moveFailuresEndMs = 60_000
)

// moveFailures is a series of failed moves. It ends when the record that began it has moved. Others may succeed all the
// while, because the records of the delay topic have different targets.
type moveFailures struct {
	offset        int64
	first, latest int64 // in Unix milliseconds; 0 without a series
}

func (f *moveFailures) noteSuccess(offset int64) {
	if offset == f.offset {
		*f = moveFailures{}
	}
}

// add returns how long to wait before the next attempt.
func (f *moveFailures) add(offset, now int64) (pauseMs int64) {
	if f.latest == 0 || now-f.latest > moveFailuresEndMs {
		f.offset = offset
		f.first = now
	}
	f.latest = now
	return min(max(now-f.first, firstMoveRetryMs), moveRetryMs)
}

// Removals count the records that were finished without a copy, by reason.
type Removals struct{ Accepted, Expired, Rejected, Exhausted, Purged, Trimmed, Overflowed int64 }

// Dispatcher is the state machine of one partition of a queue, on that partition's leader. It decides which records are
// delivered, delayed, dropped, or moved elsewhere, as to a dead-letter queue. The package comment draws the
// transitions.
//
// It changes its Ledger at once and collects each change for TakeChanges, so its state runs ahead of what is stored.
// Its caller must not hand out a lease, confirm an acknowledgement or begin a move until the earlier changes are
// durable. Otherwise the next leader, which sees only the stored Ledger, could lease a message to a second consumer or
// bring back an accepted one (rule 77). A moving record is finished only when Moved reports a durable copy, so a crash
// can duplicate it but not lose it (rule 79).
//
// It does no I/O and has no lock. The partition's leader serializes all calls, and passes the time in.
type Dispatcher struct {
	Ledger // change it through the Dispatcher only
	index
	Holds Holds
	// Removed grows until the caller resets it.
	Removed Removals

	changes        []Entry          // since the last TakeChanges
	summaryChanged bool             // since the last TakeChanges
	moving         map[int64]Record // by offset; a crash forgets them, and the moves begin again
	movingBytes    int
	uncopied       offsetSet // the moving records that no earlier attempt has copied
	moveFailures   moveFailures
	indexed        int64 // with Policy.FIFO, the keys of the records below it are known
	takes          int64 // scans so far with the mode Take
	arrived        int64 // the end of the log at the latest Reserve
	reservedUntil  int64 // when the reservations beyond the holders' room end; 0 if there are none
	admissions     admissions
	measure        measure // of the latest Scan
}

// NewDispatcher continues from a Ledger, which it takes over.
func NewDispatcher(l Ledger) *Dispatcher {
	d := &Dispatcher{Ledger: l}
	d.Holds.init(d)
	for e := range l.Entries {
		d.add(e)
	}
	return d
}

// TakeChanges returns the changes since the last call. summary is nil unless the Summary has changed. The caller stores
// it after the changes.
func (d *Dispatcher) TakeChanges() (changes []Entry, summary *Summary) {
	if d.summaryChanged {
		summary = new(d.Summary)
	}
	changes = d.changes
	d.changes, d.summaryChanged = nil, false
	return changes, summary
}

// Unstored returns how many changes TakeChanges would return.
func (d *Dispatcher) Unstored() int { return len(d.changes) }

// Moving returns how many moves have yet to be reported to Moved.
func (d *Dispatcher) Moving() int { return len(d.moving) }

// IsMoving reports whether the move of a record has yet to be reported to Moved.
func (d *Dispatcher) IsMoving(offset int64) bool {
	_, moving := d.moving[offset]
	return moving
}

// Memory estimates the bytes of heap, with the records that are moving.
func (d *Dispatcher) Memory() int {
	const changeBytes = 48
	return d.Ledger.Memory() + d.memory() + 2*d.Holds.all.memory() + cap(d.changes)*changeBytes + d.movingBytes
}

// Count classifies the unfinished records below Next, as of the latest Scan. It leaves out the dead letters that have
// yet to move: rejected, overflowed and parked records.
func (d *Dispatcher) Count() (visible, inFlight, delayed int64) {
	inFlight, delayed = d.leased.size+d.Holds.all.size, d.delayed.size
	return d.open.size - inFlight - delayed - d.rejected.size - d.backlog.leaving.size - d.Parked(), inFlight, delayed
}

// HasHidden reports whether any record waits for the end of a lease or a delay, or to move again.
func (d *Dispatcher) HasHidden() bool { return d.timers.pieces > 0 }

// extend raises Next to end, and makes the records below it ready for scans. That needs no write, because their state
// stays the same.
func (d *Dispatcher) extend(end int64) {
	d.open.add(Range{d.Next, end})
	d.ready.add(Range{d.Next, end})
	d.Next = max(d.Next, end)
}

// set applies a change and queues it for the store. It asserts that the change reopens no finished record.
func (d *Dispatcher) set(change Entry) {
	if _, open := d.lease(change.Start); !invariant.Holds(open || change.Count < 0, invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "the change %v reopens a finished record", change)
	}
	d.overwrite(change)
}

// overwrite is set without the assertion. It updates the Ledger and the index.
func (d *Dispatcher) overwrite(change Entry) {
	d.extend(change.Start)
	for old := range d.leases.within(change.Range) {
		d.remove(Entry{old.Range, old.value}, change.Lease)
	}
	d.withdraw(change.Range)
	d.backlog.leaving.remove(change.Range)
	d.Apply(change)
	if change.Count >= 0 {
		d.add(change)
	} else {
		d.Holds.all.remove(change.Range)
	}
	d.changes = appendChange(d.changes, change)
}

// appendChange appends e to a list of changes. It drops the last change if e overwrites it, and extends the last change
// if e continues it with the same Lease.
func appendChange(list []Entry, e Entry) []Entry {
	if n := len(list); n > 0 && list[n-1].Range == e.Range && list[n-1].Count >= 0 {
		list = list[:n-1]
	}
	if n := len(list); n > 0 && list[n-1].End == e.Start && list[n-1].Lease == e.Lease {
		list[n-1].End = e.End
		return list
	}
	return append(list, e)
}

// finishAs finishes the records in r with the state Done or Purged, and returns how many of them were unfinished.
func (d *Dispatcher) finishAs(r Range, state int32) int64 {
	before := d.Next - d.open.size
	if r.Len() > 0 {
		d.set(Entry{r, Lease{Count: state}})
	}
	return d.Next - d.open.size - before
}

func (d *Dispatcher) finish(r Range) int64 { return d.finishAs(r, Done) }

// Trim gives up the records below start, which the log no longer has. They count as removed unless the queue is new.
func (d *Dispatcher) Trim(start int64) {
	isNew := d.Next == 0
	if n := d.finish(Range{d.Floor(), start}); !isNew {
		d.Removed.Trimmed += n
	}
}

// Purge finishes every record below end.
func (d *Dispatcher) Purge(end, now int64) {
	d.Removed.Purged += d.finishAs(Range{0, end}, Purged) + d.CountSpilled(now)
	if len(d.Spilled) > 0 {
		d.Spilled, d.summaryChanged = nil, true
	}
}

// PurgeUnleased is Purge for the records that no consumer holds or has rejected, and that are not parked.
func (d *Dispatcher) PurgeUnleased(end, now int64) {
	d.extend(end)
	purged := d.open.clone()
	for run := range d.Holds.all.within(everything) {
		purged.remove(run)
	}
	for p := range d.leases.within(everything) {
		if p.value.Count == Rejected || p.value.Until == parkedUntil || p.value.Count > 0 && p.value.Until > now {
			purged.remove(p.Range)
		}
	}
	for run := range purged.within(Range{0, end}) {
		d.Removed.Purged += d.finish(run)
	}
}

// Reset finishes the records below an offset, and makes the others as if they were never delivered. No Scan may be in
// progress, and nothing held.
func (d *Dispatcher) Reset(offset int64) {
	d.Removed.Purged += d.finish(Range{0, offset})
	if offset < d.Next {
		d.overwrite(Entry{Range: Range{offset, d.Next}})
	}
	d.indexed = 0
}

// Accept acknowledges a record, which finishes it. count is the delivery count in the consumer's receipt, and may be
// that of an earlier delivery. Unless rules.StrictReceipts is set, Accept succeeds even after the lease has ended,
// because the consumer has still done the work, but not if a dead letter may have been stored. Accepting a
// finished record succeeds without effect.
func (d *Dispatcher) Accept(offset int64, count int32, rules Rules, now int64) error {
	lease, open := d.lease(offset)
	switch {
	case offset < 0 || count < 1 || open && lease.Count < count:
		return ErrReceipt
	case open && lease.mayBeCopied():
		return ErrNotInFlight
	case open && rules.StrictReceipts && (lease.Count > count || lease.Until <= now || lease.isDead()):
		return ErrNotInFlight
	case open:
		d.Removed.Accepted += d.finish(one(offset))
	}
	return nil
}

// Withdraw finishes a record as accepted, whether or not it was delivered.
func (d *Dispatcher) Withdraw(offset int64) {
	if d.IsUnfinished(offset) {
		d.Removed.Accepted += d.finish(one(offset))
	}
}

// Hide changes the lease of a record's latest delivery to end ms from now. With 0, the record is visible again at once.
// count must be that of the latest delivery, so that a stale consumer cannot change another's lease (rule 78).
func (d *Dispatcher) Hide(offset int64, count int32, ms int64, rules Rules, now int64) error {
	lease, open := d.lease(offset)
	switch {
	case offset < 0 || count < 1 || open && lease.Count < count:
		return ErrReceipt
	case !open || lease.Count != count:
		return ErrNotInFlight
	case d.Holds.all.has(offset):
		return ErrNotInFlight
	case lease.isDead():
		return ErrNotInFlight
	case ms > 0 && lease.Until <= now && !rules.LateExtensions:
		return ErrNotInFlight
	}
	lease.Until = deadline(now, ms)
	d.set(Entry{one(offset), lease})
	return nil
}

// Rejected is the Lease.Count of a record that a consumer has given up. It is above every Policy.MaxCount.
const Rejected = math.MaxInt32

// Reject gives up a record's latest delivery. With keep the next Scan moves it, and otherwise it is finished.
func (d *Dispatcher) Reject(offset int64, count int32, keep bool, now int64) error {
	err := d.Hide(offset, count, 0, Rules{}, now)
	if err == nil {
		d.reject(offset, keep)
	}
	return err
}

func (d *Dispatcher) reject(offset int64, keep bool) {
	if keep {
		d.set(Entry{one(offset), Lease{Count: Rejected, Key: d.leases.get(offset).Key}})
		d.settled.note(offset)
	} else {
		d.Removed.Rejected += d.finish(one(offset))
	}
}

// Return undoes a delivery whose receipt has reached no consumer, so that it does not count. It does nothing if the
// record has been delivered again since, or has begun to move.
func (d *Dispatcher) Return(offset int64, count int32) {
	if lease, open := d.lease(offset); open && count > 0 && lease.Count == count && !lease.isDead() {
		lease.Count, lease.Until = count-1, 0
		d.set(Entry{one(offset), lease})
	}
}

// deadline returns the time ms after now, or 0 if ms is not above 0. It rounds up by at most 1% of ms, and at most a
// second, so that neighbouring records get equal leases and share an entry.
func deadline(now, ms int64) int64 {
	if ms <= 0 {
		return 0
	}
	return roundUp(now+ms, min(ms/100, 1000))
}

// roundUp rounds n up to a multiple of the largest power of two that does not exceed slack.
func roundUp(n, slack int64) int64 {
	step := int64(1) << (bits.Len64(uint64(max(slack, 1))) - 1)
	return (n + step - 1) / step * step
}

// trackSpent makes d.spent the records that were delivered at least count times.
func (d *Dispatcher) trackSpent(count int32) {
	if d.spentAt == count {
		return
	}
	d.spentAt, d.spent = count, offsetSet{}
	for p := range d.leases.within(everything) {
		if count > 0 && p.value.Count >= count && p.value.Until != parkedUntil {
			d.spent.add(p.Range)
		}
	}
}

// NextExhausted looks at the records that were delivered at least count times. It returns when the first of their
// leases ends (0 if one has no lease), and false if there is no such record.
func (d *Dispatcher) NextExhausted(count int32) (at int64, found bool) {
	d.trackSpent(count)
	at = math.MaxInt64
	for run := range d.spent.within(everything) {
		for p := range d.leases.within(run) {
			at = min(at, p.value.Until)
		}
		if at == 0 {
			break
		}
	}
	return at, d.spent.size > 0
}

// Moved ends a move. If its copy is durable the record is finished; otherwise it is tried again later.
func (d *Dispatcher) Moved(offset int64, durable bool, now int64) {
	r, moving := d.moving[offset]
	if !invariant.Holds(moving, invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "offset %d ends a move that it has not begun", offset)
	}
	d.movingBytes -= moveBytes + r.Size
	delete(d.moving, offset)
	d.uncopied.remove(one(offset))
	switch lease, open := d.lease(offset); {
	case !open:
	case lease.Until == parkedUntil && durable:
		d.parked.noteSuccess(offset, r)
		d.finish(one(offset))
	case lease.Until == parkedUntil:
		d.parked.failed.add(one(offset))
	case durable:
		d.finish(one(offset))
		d.countSpill(r.Due, now)
		d.moveFailures.noteSuccess(offset)
	default:
		lease.Until = deadline(now, d.moveFailures.add(offset, now))
		d.set(Entry{one(offset), lease})
	}
}

// countSpill counts a delayed record that has moved out of the log and returns at due. It rounds due up by at most 3%
// of the delay, so that a week of delays needs only a few hundred counters.
func (d *Dispatcher) countSpill(due, now int64) {
	if due <= now {
		return
	}
	due = roundUp(due, (due-now)/32)
	spilled := slices.DeleteFunc(slices.Clone(d.Spilled), func(s Spill) bool { return s.Due <= now })
	at, found := slices.BinarySearchFunc(spilled, due, func(s Spill, due int64) int { return cmp.Compare(s.Due, due) })
	if !found {
		spilled = slices.Insert(spilled, at, Spill{Due: due})
	}
	spilled[at].Count++
	d.Spilled, d.summaryChanged = spilled, true
}
