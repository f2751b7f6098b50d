package leader

import (
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
)

const (
	// writesMax bounds a partition queue's writes in flight. Their starts are spread over the time that one write takes,
	// so that a request can soon begin a write of its own, which joins the next WAL write.
	writesMax = 24
	// congestedWritesMax replaces writesMax while many busy queues share the broker's room for writes.
	congestedWritesMax = 2
	// These bound the time between the starts of two writes. Below writeSpacingMin, more and smaller writes cost more than
	// they gain. writeSpacingMax keeps one slow write, as in an outage, from delaying the next ones.
	writeSpacingMin, writeSpacingMax = time.Millisecond, 10 * time.Millisecond
)

// stateWrites numbers the writes of a partition queue from 1. A write is wanted when a request asks for it, begun when
// it takes the changes so far, and stored when it is durable, so stored <= begun <= wanted <= begun+1. Several writes
// may be in flight, and a stored one proves all before it. Requests that arrive before a write begins share it, which
// keeps a busy queue from needing a write for each. The partition queue's mutex guards it.
type stateWrites struct {
	wanted, begun, stored uint64
	next                  stateWrite    // what has gathered for the write that begins next
	inFlight              []stateWrite  // oldest first
	spacing               time.Duration // the least time between the starts of two writes

	storedFloor int64  // every offset below it is finished in the stored state
	dueMoves    []move // the moves whose write is stored, and that may begin
	beginning   bool   // a task is beginning moves
	movedWrite  uint64 // the write that stores the end of the latest move
	inOperation bool   // moves keep the partition on this broker; see keepOperation
}

// stateWrite is what the partition queue must remember about a write until that is stored.
type stateWrite struct {
	begunAt  host.Time
	leasedAt int64  // when its first lease was taken; 0 if none was
	floor    int64  // the lowest unfinished offset when it began
	moves    []move // these begin once it is stored
}

// unconfirmed returns when the oldest lease that is not stored yet was taken, or 0; see queue.Scan.Unconfirmed.
func (w *stateWrites) unconfirmed() int64 {
	for i := range w.inFlight {
		if at := w.inFlight[i].leasedAt; at != 0 {
			return at
		}
	}
	return w.next.leasedAt
}

// commit asks for a write of all changes so far, and returns its number for awaitStored. There is a write even without
// changes, because it fails if another leader has loaded the state.
func (pq *partitionQueue) commit() uint64 {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	return pq.commitLocked()
}

func (pq *partitionQueue) commitLocked() uint64 {
	if pq.writes.wanted == pq.writes.begun {
		pq.writes.wanted++
		pq.cluster.Go("broker.queue.state", pq.write)
	}
	return pq.writes.wanted
}

func (pq *partitionQueue) awaitStored(sc *host.Scope, write uint64) error {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	if !invariant.Holds(write <= pq.writes.wanted, invariant.QueueCallOrder) {
		invariant.Fail(invariant.QueueCallOrder, "a request waits for write %d, but only %d is wanted", write,
			pq.writes.wanted)
	}
	for pq.writes.stored < write {
		err := pq.err
		if err == nil {
			err = pq.changed.Wait(sc, 0)
		}
		if err != nil && pq.writes.stored < write {
			probe.Hit(probe.QueueWriteUnknown)
			return replica.Explain(replica.ErrUnknownOutcome, "waiting for the queue's state: "+err.Error())
		}
	}
	return nil
}

// write is the task of one write.
func (pq *partitionQueue) write(sc *host.Scope) {
	depth := writesMax
	if pq.cluster.State.Congested() {
		depth = congestedWritesMax
	}
	number, send := pq.beginWrite(sc, depth)
	if send == nil {
		return
	}
	window.Enter(pq.cluster.Host, window.QueueDecided)
	if err := send(sc); err != nil { // the visit loads a new partition queue, which redoes the work
		pq.partition.VisitQueueBy(pq.cluster.Wall() + visitRetryMs)
		pq.fail(replica.Explain(forward.ErrUnavailable, err.Error()))
		return
	}
	for moves := pq.endWrite(number); len(moves) > 0; moves = pq.moreMoves() {
		pq.beginMoves(sc, moves)
	}
}

// beginWrite waits until the wanted write may begin: fewer than depth writes are in flight, and the latest began long
// enough ago. It returns the write's number and the function that sends it, which is nil if pq has ended.
func (pq *partitionQueue) beginWrite(sc *host.Scope, depth int) (number uint64, send func(*host.Scope) error) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	for len(pq.writes.inFlight) > 0 && pq.err == nil && sc.Err() == nil {
		at := pq.writes.inFlight[len(pq.writes.inFlight)-1].begunAt.Add(max(pq.writes.spacing, writeSpacingMin))
		if len(pq.writes.inFlight) >= depth {
			at = 0 // no deadline: only the end of a write makes room
		} else if pq.cluster.Now() >= at {
			break
		}
		_ = pq.changed.Wait(sc, at) // the loop tests every reason
	}
	if pq.err != nil {
		return 0, nil
	}
	pq.writes.begun++
	pq.writes.next.begunAt = pq.cluster.Now()
	pq.writes.next.floor = pq.state.Floor()
	pq.writes.inFlight = append(pq.writes.inFlight, pq.writes.next)
	pq.writes.next = stateWrite{}
	pq.commitAt = 0
	var written int64
	if pq.state.HasDeadlines() {
		written = pq.wall()
	}
	changes, summary := pq.state.TakeChanges()
	return pq.writes.begun, pq.writer.Prepare(changes, summary, written)
}

// endWrite records that a write is stored, which implies that all earlier ones are. It returns moves for the caller to
// begin. Only one task begins moves at a time, so that dead letters keep their order.
func (pq *partitionQueue) endWrite(number uint64) (moves []move) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	for ; pq.writes.stored < number; pq.writes.stored++ {
		w := pq.writes.inFlight[0]
		pq.writes.inFlight = slices.Delete(pq.writes.inFlight, 0, 1)
		pq.writes.storedFloor = w.floor
		pq.writes.dueMoves = append(pq.writes.dueMoves, w.moves...)
		pq.writes.spacing = min(pq.cluster.Now().Sub(w.begunAt)/writesMax, writeSpacingMax)
	}
	pq.reviewOperation()
	pq.changed.Broadcast()
	pq.wakeAwaiting()
	if pq.writes.beginning {
		return nil
	}
	return pq.writes.takeDueMoves()
}

func (pq *partitionQueue) moreMoves() []move {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	return pq.writes.takeDueMoves()
}

func (w *stateWrites) takeDueMoves() []move {
	moves := w.dueMoves
	w.dueMoves = nil
	w.beginning = len(moves) > 0
	return moves
}
