package replica

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// departureWait bounds how long a move waits for operations. It is enough for three writes to an object WAL. An
	// operation that takes longer is waiting for another partition, which must not hold this one here.
	departureWait = 500 * time.Millisecond
	departurePoll = 2 * time.Millisecond
)

// departure lets a planned move wait for the operations that it would otherwise cut in two, such as the copy of a dead
// letter and the removal of its original. The next leader would have to repeat those, or report an unknown outcome. It
// protects nothing against a crash. While the move waits, the partition serves the requests that need no such
// operation.
//
// Request tasks call BeginOperation and EndOperation, and the move's task calls await before it seals the range
// (rule 24). They share only the two atomics. Once due is set it stays set, so no new operation can prolong the wait.
type departure struct {
	operations atomic.Int32
	due        atomic.Bool
}

// BeginOperation delays a move of the replica until EndOperation, for up to departureWait. It reports false if a move
// is already waiting; the caller must then leave the operation to the next leader.
func (r *Replica) BeginOperation() bool {
	// Counting comes first: a move that sets due after the test below then finds this operation.
	r.departure.operations.Add(1)
	if r.departure.due.Load() {
		r.EndOperation()
		return false
	}
	return true
}

// EndOperation ends an operation. Call it once for each BeginOperation that returned true.
func (r *Replica) EndOperation() { r.departure.operations.Add(-1) }

// await refuses new operations, and waits for those that have begun.
func (d *departure) await(sc *host.Scope, h host.Host) {
	d.due.Store(true)
	until := h.Now().Add(departureWait)
	for d.operations.Load() > 0 && h.Now() < until {
		if h.Sleep(sc, departurePoll) != nil {
			return
		}
	}
}
