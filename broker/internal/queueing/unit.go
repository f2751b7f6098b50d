package queueing

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/invariant"
	protocol "github.com/weirmq/weir/internal/window" // window is a type here
)

// unitBytes estimates the heap of a unit that holds nothing.
const unitBytes = 1024

// Why a unit has ended, or a request has given up on it. The caller tries again after each.
var (
	errUnloaded = replica.Explain(forward.ErrUnavailable, "the queue was unloaded")
	errSlow     = replica.Explain(replica.ErrTimeout, "the queue's state or its messages are still loading")
)

// unit is one group's delivery state for one partition, during one leader epoch and one load.
type unit struct {
	*leader
	unitKey

	scanning      host.Semaphore // held for a queue.Scan; guards the windows
	ahead, behind window         // for the first deliveries, and for the others

	writer *delivery.QueueWriter // used by the task only

	mu      host.Mutex // guards the fields below
	changed host.Cond
	d       *queue.Dispatcher // nil until it is loaded
	err     error             // why it has ended
	running bool              // it has a task
	// Writes are numbered from 1. One is in flight at a time, so stored <= begun <= stored+1, and wanted <= begun+1.
	begun       uint64
	wanted      uint64
	stored      uint64
	storedFloor int64
	// When the first lease was taken that the next write stores, and that the current one does; 0 if none was.
	leasedAt, writingLeasedAt int64
	crowded                   bool
	moves                     []move // to begin after the next write
	moveFailed                bool   // the latest one
	watchers                  []host.Parker
	usedAt                    host.Time // 0 if only chores have used it
	cached                    int       // bytes in the windows
	charged                   int       // to the broker's memory
}

func newUnit(l *leader, key unitKey, used bool) *unit {
	u := &unit{leader: l, unitKey: key, running: true}
	u.scanning.Init(l.h, 1)
	u.mu.Init(l.h)
	u.changed.Init(l.h, &u.mu)
	u.touch(used)
	l.h.Go(l.deps.Supervisor.Root, "broker.queue.state", u.load)
	return u
}

func (u *unit) address() forward.Partition {
	return forward.Partition{Topic: u.partition.TopicID(), Index: u.partition.Index}
}

// touch reports whether u can still be used.
func (u *unit) touch(used bool) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if used {
		u.usedAt = max(1, u.h.Now())
	}
	return u.err == nil
}

// end fails all requests. u.mu is held.
func (u *unit) end(err error) {
	if u.err == nil {
		u.err = err
	}
	u.announce()
}

// announce follows every change that is no scan. u.mu is held.
func (u *unit) announce() {
	u.charge()
	u.changed.Broadcast()
	for _, w := range u.watchers {
		w.Unpark()
	}
}

// charge brings the broker's account up to date. u.mu is held.
func (u *unit) charge() {
	bytes := 0
	if u.err == nil && u.d != nil {
		bytes = unitBytes + u.cached + u.d.Memory()
	}
	u.deps.Memory.Add(int64(bytes - u.charged))
	u.charged = bytes
}

// watch unparks parker whenever a record may have become deliverable, until stop is called.
func (u *unit) watch(parker host.Parker) (stop func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.watchers = append(u.watchers, parker)
	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		i := slices.Index(u.watchers, parker)
		u.watchers = slices.Delete(u.watchers, i, i+1)
	}
}

func (u *unit) load(sc *host.Scope) {
	p := u.partition
	writer, ledger, err := u.deps.State.Load(sc, delivery.QueueGroup{Topic: p.TopicID(), Name: u.group}, p)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.running = false
	if err != nil {
		u.end(translate(err))
		return
	}
	u.writer, u.crowded = writer, writer.Crowded
	u.d, u.storedFloor = queue.NewDispatcher(ledger), ledger.Floor()
	u.announce()
}

// awaitLoaded returns nil if u.d can be used. u.mu is held.
func (u *unit) awaitLoaded(sc *host.Scope, until host.Time) error {
	for u.d == nil && u.err == nil {
		if u.changed.Wait(sc, until) != nil {
			return errSlow
		}
	}
	return u.err
}

// commit has all changes so far stored, and returns the number of that write for awaitStored. There is a write even
// without changes: it fails if another leader has loaded the state.
func (u *unit) commit() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.commitLocked()
}

func (u *unit) commitLocked() uint64 {
	u.wanted = u.begun + 1
	if !u.running && u.err == nil {
		u.running = true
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
			return replica.Explain(replica.ErrUnknownOutcome, "waiting for the queue's state: "+err.Error())
		}
	}
	return nil
}

// stateWrite is what one write stores, and what may follow it.
type stateWrite struct {
	changes []queue.Entry
	floor   int64
	moves   []move
}

// write is the unit's task while writes are wanted.
func (u *unit) write(sc *host.Scope) {
	for w, more := u.beginWrite(); more; w, more = u.beginWrite() {
		protocol.Enter(u.h, protocol.QueueDecided)
		if u.endWrite(&w, u.writer.Write(sc, w.changes)) {
			u.beginMoves(sc, w.moves)
		}
	}
}

func (u *unit) beginWrite() (w stateWrite, more bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.running = u.err == nil && u.begun < u.wanted
	if !u.running {
		return w, false
	}
	if !invariant.Holds(u.begun == u.stored, invariant.QueueCallOrder) {
		invariant.Fail(invariant.QueueCallOrder, "a write begins after write %d, but only %d is stored", u.begun, u.stored)
	}
	u.begun++
	w = stateWrite{u.d.TakeChanges(), u.d.Floor(), u.moves}
	u.moves, u.writingLeasedAt, u.leasedAt = nil, u.leasedAt, 0
	return w, true
}

func (u *unit) endWrite(w *stateWrite, err error) bool {
	if err != nil { // whatever it was to do falls to the next unit
		u.partition.VisitQueueBy(u.wall() + choreRetryMs)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if err != nil {
		u.end(replica.Explain(forward.ErrUnavailable, err.Error()))
		return false
	}
	u.stored, u.storedFloor, u.crowded = u.begun, w.floor, u.writer.Crowded
	u.writingLeasedAt = 0
	u.changed.Broadcast()
	return true
}

// modify changes the state of a loaded unit, and returns when that is durable.
func (u *unit) modify(sc *host.Scope, change func(d *queue.Dispatcher, now int64)) error {
	write, err := u.apply(sc, change)
	if err != nil {
		return err
	}
	return u.awaitStored(sc, write)
}

func (u *unit) apply(sc *host.Scope, change func(d *queue.Dispatcher, now int64)) (write uint64, _ error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := u.awaitLoaded(sc, 0); err != nil {
		return 0, err
	}
	change(u.d, u.wall())
	u.charge()
	for _, w := range u.watchers {
		w.Unpark()
	}
	return u.commitLocked(), nil
}

// settle waits for its write even to refuse: a leader that was replaced does not know the latest deliveries.
func (u *unit) settle(sc *host.Scope, p *policy, acks []Ack) ([]verdict, error) {
	verdicts := make([]verdict, len(acks))
	accepted, hidden := int64(0), false
	err := u.modify(sc, func(d *queue.Dispatcher, now int64) {
		for i, a := range acks {
			var err error
			finished := false
			switch {
			case a.Return:
				hidden = true
				d.Return(a.Offset, a.Count)
			case a.Reject:
				hidden, err = true, d.Reject(a.Offset, a.Count, p.MaxCount > 0, now)
			case a.Accept:
				finished, err = d.Accept(a.Offset, a.Count)
			default:
				hidden, err = true, d.Hide(a.Offset, a.Count, atLeastMs(a.Hide), now)
			}
			switch {
			case errors.Is(err, queue.ErrReceipt):
				verdicts[i] = badReceipt
			case err != nil:
				verdicts[i] = notInFlight
			case finished:
				accepted++
			}
		}
	})
	if p.settings.DeadRoute.Enabled && slices.ContainsFunc(acks, func(a Ack) bool { return a.Reject }) {
		u.partition.VisitQueueBy(u.wall())
	}
	if hidden || p.FIFO { // an acceptance frees a key
		u.scheduleDeadLetters(p, 0)
		u.scheduleNewHead(p)
	}
	if err == nil {
		u.Counters.Accepted.Add(accepted)
	}
	return verdicts, err
}

// giveBack undoes deliveries that will not reach their client.
func (u *unit) giveBack(deliveries []Delivery) {
	// The unit is loaded, so this does not wait. If it has ended, the leases run out.
	_, _ = u.apply(nil, func(d *queue.Dispatcher, _ int64) {
		for i := range deliveries {
			if r := deliveries[i].Receipt; r.Partition == u.partition.Index {
				d.Return(r.Offset, r.Count)
			}
		}
	})
}

// awaitMoves reports whether any record was moving.
func (u *unit) awaitMoves(sc *host.Scope, until host.Time) (waited bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for u.err == nil && u.d != nil && u.d.Moving() > 0 && u.changed.Wait(sc, until) == nil {
		waited = true
	}
	return waited
}
