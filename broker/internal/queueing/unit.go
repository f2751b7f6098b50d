package queueing

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	// window is a type here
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
	memory clientmem.Share // of its queue

	hasHadClient atomic.Bool

	scanning host.Semaphore // held for a queue.Scan; guards windows
	windows  windows

	mu      host.Mutex // guards the fields below
	changed host.Cond
	d       *queue.Dispatcher // nil until it is loaded
	writer  *delivery.QueueWriter
	err     error // why it has ended
	stateWrites
	moveFailed bool // the latest one
	limited    bool // the latest scan has met a queue.Limit
	watchers   []host.Parker
	usedAt     host.Time // 0 if only chores have used it
	cached     int       // bytes in the windows
	charged    int       // to the broker's memory

	// While it has holders (dealer.go):
	dealer   host.Parker
	match    Matcher
	commitAt host.Time // of their settlements; 0 if none waits
	seenEnd  int64     // of the log
	arrivals []arrival
}

func newUnit(l *leader, key unitKey, used bool, holders []queue.Holder) *unit {
	u := &unit{leader: l, unitKey: key, memory: key.partition.PartOf(l.deps.Memory)}
	u.scanning.Init(l.h, 1)
	u.mu.Init(l.h)
	u.changed.Init(l.h, &u.mu)
	u.touch(used)
	l.h.Go(l.deps.Supervisor.Root, "broker.queue.state", func(sc *host.Scope) {
		if err := u.load(sc, holders); err != nil {
			u.fail(translate(err))
		}
	})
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
	u.reviewOperation()
	u.announce()
}

// announce follows every change that is no scan. u.mu is held.
func (u *unit) announce() {
	u.changed.Broadcast()
	u.wakeWatchers()
}

// wakeWatchers needs u.mu.
func (u *unit) wakeWatchers() {
	u.charge()
	if u.dealer != nil {
		u.dealer.Unpark()
	}
	for _, w := range u.watchers {
		w.Unpark()
	}
}

// charge brings the broker's account and counters up to date. u.mu is held.
func (u *unit) charge() {
	bytes := 0
	if u.err == nil && u.d != nil {
		bytes = unitBytes + u.cached + u.d.Memory()
		u.countRemovals()
	}
	u.memory.Add(int64(bytes - u.charged))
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

func (u *unit) load(sc *host.Scope, holders []queue.Holder) error {
	p := u.partition
	_, endBefore, _ := p.Bounds() // the next call repeats its error
	writer, ledger, err := u.deps.State.Load(sc, delivery.QueueGroup{Topic: p.TopicID(), Name: u.group}, p, holders...)
	if err != nil {
		return err
	}
	if len(ledger.Holders) > len(holders) { // an earlier leader may have known of a broker, or of its fence, first
		if err := u.catchUp(sc); err != nil {
			return err
		}
	}
	_, end, err := p.Bounds()
	if err != nil {
		return err
	}
	ended := slices.DeleteFunc(slices.Clone(ledger.Holders), func(h queue.Holder) bool { return !u.epochHasEnded(h) })
	d := queue.NewDispatcher(ledger)
	d.Reserve(endBefore, u.wall()) // what arrives from now on is judged once the holders have reported
	u.mu.Lock()
	defer u.mu.Unlock()
	u.writer, u.d, u.storedFloor, u.seenEnd = writer, d, d.Floor(), endBefore
	for _, h := range ended {
		u.evict(h, end)
	}
	if len(d.Holders) > 0 {
		u.startDealer()
		u.wakeups.send(d.Holders...)
	}
	u.announce()
	return nil
}

// do calls change under the mutex, unless u is loading or has ended.
func (u *unit) do(change func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.d != nil && u.err == nil {
		change()
	}
}

func (u *unit) fail(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.end(err)
}

// awaitServing is awaitLoaded, and also waits until it is known which records are held (rule 92). u.mu is held.
func (u *unit) awaitServing(sc *host.Scope, until host.Time) error {
	for u.err == nil && (u.d == nil || !u.d.Holds.Known()) {
		if u.changed.Wait(sc, until) != nil {
			return errSlow
		}
	}
	return u.err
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
	if err := u.awaitServing(sc, 0); err != nil {
		return 0, err
	}
	change(u.d, u.wall())
	u.wakeWatchers()
	return u.commitLocked(), nil
}

// settle waits for its write even to refuse: a leader that was replaced does not know the latest deliveries.
func (u *unit) settle(sc *host.Scope, p *policy, acks []Ack) ([]verdict, error) {
	verdicts := make([]verdict, len(acks))
	hidden := false
	err := u.modify(sc, func(d *queue.Dispatcher, now int64) {
		for i, a := range acks {
			var err error
			switch {
			case a.Return:
				hidden = true
				d.Return(a.Offset, a.Count)
			case a.Reject:
				hidden, err = true, d.Reject(a.Offset, a.Count, p.KeepsRejected(), now)
			case a.Accept:
				err = d.Accept(a.Offset, a.Count, p.Rules, now)
			default:
				hidden, err = true, d.Hide(a.Offset, a.Count, atLeastMs(a.Hide), p.Rules, now)
			}
			switch {
			case errors.Is(err, queue.ErrReceipt):
				verdicts[i] = badReceipt
			case err != nil:
				verdicts[i] = notInFlight
			}
		}
	})
	if hidden || p.FIFO { // an acceptance frees a key
		u.scheduleDeadLetters(p, 0)
		u.scheduleNewHead(p)
	}
	return verdicts, err
}

// reset moves a group to an offset.
func (u *unit) reset(sc *host.Scope, offset int64) error {
	_, end, err := u.partition.Bounds()
	if err != nil {
		return err
	}
	if err := u.beginScan(sc, u.h.Now().Add(searchTimeout)); err != nil {
		return err
	}
	defer u.scanning.Release(1)
	return u.modify(sc, func(d *queue.Dispatcher, _ int64) { d.Reset(min(offset, end)) })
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
