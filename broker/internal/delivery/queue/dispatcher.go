package queue

import (
	"errors"
	"maps"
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

// moveRetryMs is how long a record whose move has failed is left alone.
const moveRetryMs = 5000

// Dispatcher decides which records of one log are delivered, delayed, dropped or moved elsewhere.
type Dispatcher struct {
	Ledger // change it through the Dispatcher only

	changes     []Entry
	moving      map[int64]int // sizes by offset; a crash forgets them, and the moves begin again
	movingBytes int

	// For Policy.FIFO: the key of every unfinished keyed record that a Scan has passed. They are not stored, so after a
	// load they are read again from the log, in order. Those below indexed are known.
	keys    map[int64]uint64
	indexed int64
}

// NewDispatcher continues from a valid Ledger, which it takes over.
func NewDispatcher(l Ledger) *Dispatcher { return &Dispatcher{Ledger: l} }

// TakeChanges returns the changes since the last call.
func (d *Dispatcher) TakeChanges() []Entry {
	changes := d.changes
	d.changes = nil
	return changes
}

// Unstored returns how many changes TakeChanges would return.
func (d *Dispatcher) Unstored() int { return len(d.changes) }

// Moving returns how many moves have yet to be reported to Moved.
func (d *Dispatcher) Moving() int { return len(d.moving) }

// Memory estimates the bytes of heap, with the records that are moving.
func (d *Dispatcher) Memory() int {
	const entryBytes, keyBytes = 40, 40
	return (cap(d.Open)+cap(d.changes))*entryBytes + len(d.keys)*keyBytes + d.movingBytes
}

func (d *Dispatcher) set(change Entry) {
	if !invariant.Holds(change.Count < 0 || change.Start >= d.Floor(), invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "the change %v reopens a record below offset %d", change, d.Floor())
	}
	d.Apply(change)
	d.changes = appendEntry(d.changes, change)
	if change.Count < 0 {
		d.forgetKeys(change.Range)
	}
}

// forgetKeys visits the smaller of the range and the table: a purge finishes millions of offsets at once.
func (d *Dispatcher) forgetKeys(r Range) {
	if r.Len() <= int64(len(d.keys)) {
		for offset := r.Start; offset < r.End; offset++ {
			delete(d.keys, offset)
		}
		return
	}
	for _, offset := range slices.Sorted(maps.Keys(d.keys)) {
		if r.Start <= offset && offset < r.End {
			delete(d.keys, offset)
		}
	}
}

func one(offset int64) Range { return Range{offset, offset + 1} }

func (d *Dispatcher) finish(r Range) { d.set(Entry{r, Lease{Count: Done}}) }

// Trim gives up the records below start, which the log no longer has.
func (d *Dispatcher) Trim(start int64) {
	if floor := d.Floor(); floor < start {
		d.finish(Range{floor, start})
	}
}

// Purge finishes every record below end.
func (d *Dispatcher) Purge(end int64) {
	if end > 0 {
		d.set(Entry{Range{0, end}, Lease{Count: Purged}})
	}
}

// PurgeUnleased is Purge for the records that no consumer holds or has rejected.
func (d *Dispatcher) PurgeUnleased(end, now int64) {
	for _, e := range slices.Clone(d.Open) {
		if e.Start < end && e.Count != Rejected && (e.Count == 0 || e.Until <= now) {
			d.finish(Range{e.Start, min(e.End, end)})
		}
	}
	if d.Next < end {
		d.finish(Range{d.Next, end})
	}
}

// Accept finishes a record that was delivered at least count times, and reports whether it was unfinished. A consumer
// whose lease has ended has still done the work, so its receipt need not be the latest.
func (d *Dispatcher) Accept(offset int64, count int32) (bool, error) {
	lease, open := d.lease(offset)
	switch {
	case offset < 0 || count < 1 || open && lease.Count < count:
		return false, ErrReceipt
	case open:
		d.finish(one(offset))
	}
	return open, nil
}

// Hide makes the lease of a record's latest delivery end ms from now. A lease that has ended stays so: in a FIFO
// queue, another consumer may hold an earlier record of the key by now.
func (d *Dispatcher) Hide(offset int64, count int32, ms, now int64) error {
	lease, open := d.lease(offset)
	_, moving := d.moving[offset]
	switch {
	case offset < 0 || count < 1 || open && lease.Count < count:
		return ErrReceipt
	case !open || lease.Count != count:
		return ErrNotInFlight
	case ms > 0 && (moving || lease.Until <= now):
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
	if err := d.Hide(offset, count, 0, now); err != nil {
		return err
	}
	if !keep {
		d.finish(one(offset))
		return nil
	}
	d.set(Entry{one(offset), Lease{Count: Rejected}})
	return nil
}

// Return undoes a delivery whose receipt has reached no consumer, unless there has been another.
func (d *Dispatcher) Return(offset int64, count int32) {
	if lease, open := d.lease(offset); open && count > 0 && lease.Count == count {
		d.set(Entry{one(offset), Lease{Count: count - 1, First: lease.First}})
	}
}

// deadline returns the time ms after now, or 0 for none. It rounds up by at most 1% and a second, so that entries
// merge.
func deadline(now, ms int64) int64 {
	if ms <= 0 {
		return 0
	}
	step := int64(1) << (bits.Len64(uint64(min(max(ms/100, 1), 1000))) - 1)
	return (now + ms + step - 1) / step * step
}

// Moved ends a move. If its copy is durable the record is finished; otherwise it is tried again later.
func (d *Dispatcher) Moved(offset int64, durable bool, now int64) {
	size, moving := d.moving[offset]
	if !invariant.Holds(moving, invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "offset %d ends a move that it has not begun", offset)
	}
	d.movingBytes -= size
	delete(d.moving, offset)
	switch lease, open := d.lease(offset); {
	case !open:
	case durable:
		d.finish(one(offset))
	default:
		lease.Until = deadline(now, moveRetryMs)
		d.set(Entry{one(offset), lease})
	}
}
