package queueing

import (
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	protocol "github.com/weirmq/weir/internal/window" // window is a type here
)

const (
	// writesMax bounds a unit's writes in flight. They are spread over the time that one takes, so that a call finds room
	// for its own, and joins the next WAL write.
	writesMax = 24
	// congestedWritesMax replaces it while many busy queues share the broker's room for writes.
	congestedWritesMax = 2
	// Below writeSpacingMin smaller writes cost more than they gain, and writeSpacingMax forgets an outage.
	writeSpacingMin, writeSpacingMax = time.Millisecond, 10 * time.Millisecond
)

// stateWrites are the writes of a unit, numbered from 1: stored <= begun <= wanted <= begun+1.
type stateWrites struct {
	wanted, begun, stored uint64
	next                  stateWrite
	inFlight              []stateWrite // oldest first
	spacing               time.Duration

	storedFloor int64
	dueMoves    []move // whose write is stored
	beginning   bool   // a task is beginning those
	movedWrite  uint64 // stores the end of the latest move
	inOperation bool   // moves keep the partition on this broker; see keepOperation
}

// stateWrite is what follows from one write.
type stateWrite struct {
	begunAt  host.Time
	leasedAt int64 // when its first lease was taken; 0 if none was
	floor    int64
	moves    []move
}

// unconfirmed returns queue.Scan.Unconfirmed.
func (w *stateWrites) unconfirmed() int64 {
	for i := range w.inFlight {
		if at := w.inFlight[i].leasedAt; at != 0 {
			return at
		}
	}
	return w.next.leasedAt
}

// commit has all changes so far stored, and returns the number of that write for awaitStored. There is a write even
// without changes: it fails if another leader has loaded the state.
func (u *unit) commit() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.commitLocked()
}

func (u *unit) commitLocked() uint64 {
	if u.wanted == u.begun {
		u.wanted++
		u.h.Go(u.deps.Supervisor.Root, "broker.queue.state", u.write)
	}
	return u.wanted
}

func (u *unit) awaitStored(sc *host.Scope, write uint64) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !invariant.Holds(write <= u.wanted, invariant.QueueCallOrder) {
		invariant.Fail(invariant.QueueCallOrder, "a request waits for write %d, but only %d is wanted", write, u.wanted)
	}
	for u.stored < write {
		err := u.err
		if err == nil {
			err = u.changed.Wait(sc, 0)
		}
		if err != nil && u.stored < write {
			probe.Hit(probe.QueueWriteUnknown)
			return replica.Explain(replica.ErrUnknownOutcome, "waiting for the queue's state: "+err.Error())
		}
	}
	return nil
}

// write is the task of one write.
func (u *unit) write(sc *host.Scope) {
	depth := 1
	if u.hasDeliveryLevel() {
		depth = writesMax
	}
	if u.deps.State.Congested() {
		depth = min(depth, congestedWritesMax)
	}
	number, send := u.beginWrite(sc, depth)
	if send == nil {
		return
	}
	protocol.Enter(u.h, protocol.QueueDecided)
	if err := send(sc); err != nil { // whatever it was to do falls to the next unit
		u.partition.VisitQueueBy(u.wall() + choreRetryMs)
		u.fail(replica.Explain(forward.ErrUnavailable, err.Error()))
		return
	}
	for moves := u.endWrite(number); len(moves) > 0; moves = u.moreMoves() {
		u.beginMoves(sc, moves)
	}
}

// beginWrite waits for the turn of the wanted write. It returns no function if the unit has ended.
func (u *unit) beginWrite(sc *host.Scope, depth int) (number uint64, send func(*host.Scope) error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for len(u.inFlight) > 0 && u.err == nil && sc.Err() == nil {
		at := u.inFlight[len(u.inFlight)-1].begunAt.Add(max(u.spacing, writeSpacingMin))
		if len(u.inFlight) >= depth {
			at = 0
		} else if u.h.Now() >= at {
			break
		}
		_ = u.changed.Wait(sc, at) // the loop tests every reason
	}
	if u.err != nil {
		return 0, nil
	}
	u.begun++
	u.next.begunAt, u.next.floor = u.h.Now(), u.d.Floor()
	u.inFlight, u.next = append(u.inFlight, u.next), stateWrite{}
	u.commitAt = 0
	return u.begun, u.writer.Prepare(u.d.TakeChanges())
}

// endWrite records a stored write, which proves all before it. It returns moves for the caller to begin. One task does
// that at a time, so that dead letters keep their order.
func (u *unit) endWrite(number uint64) (moves []move) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for ; u.stored < number; u.stored++ {
		w := u.inFlight[0]
		u.inFlight = slices.Delete(u.inFlight, 0, 1)
		u.storedFloor, u.dueMoves = w.floor, append(u.dueMoves, w.moves...)
		u.spacing = min(u.h.Now().Sub(w.begunAt)/writesMax, writeSpacingMax)
	}
	u.reviewOperation()
	u.changed.Broadcast()
	u.wakeAwaiting()
	if u.beginning {
		return nil
	}
	return u.takeDueMoves()
}

func (u *unit) moreMoves() []move {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.takeDueMoves()
}

func (w *stateWrites) takeDueMoves() []move {
	moves := w.dueMoves
	w.dueMoves, w.beginning = nil, len(moves) > 0
	return moves
}
