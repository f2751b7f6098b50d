package queueing

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

// pollsMax is how many requests this broker's long polls may keep in flight. Beyond that, a poll asks its leaders to
// call back instead.
const pollsMax = forward.CallsMax / 4

// The outcomes of one round of long polls. They are errors so that the first to arrive cancels the round's other calls.
var (
	errReady    = errors.New("a message is visible")
	errNotReady = errors.New("no message is visible")
)

// longPolls lets only one of this broker's receivers long-poll for each queue, while the others wait for their turn. So
// a new message wakes one receiver and not all, and the leaders see a number of polls that does not grow with the
// clients. Receive and Await call it from the tasks of clients. A poll leases nothing, so ending one never hides a
// message.
type longPolls struct {
	cluster  *cluster.Client
	polls    atomic.Int64 // the calls to leaders that the current polls need; see pollsMax
	mu       host.Mutex   // guards the fields below, and users and interrupt of every pollSlot
	byQueue  map[string]*pollSlot
	watching bool // a task waits for the broker to drain
}

// pollSlot is the right to long-poll for one queue. It exists while a receiver has it or waits for it.
type pollSlot struct {
	held      host.Semaphore
	users     int    // the receivers that have the slot or wait for it
	interrupt func() // ends the holder's long poll
}

func (lp *longPolls) init(c *cluster.Client) {
	lp.cluster = c
	lp.byQueue = map[string]*pollSlot{}
	lp.mu.Init(c.Host)
}

// join returns the slot of a queue, and counts the caller as its user until leave. first is true only for the broker's
// first long poll, whose caller must start endPollsOnDrain.
func (lp *longPolls) join(key string) (_ *pollSlot, first bool) {
	lp.mu.Lock()
	defer lp.mu.Unlock()
	t := lp.byQueue[key]
	if t == nil {
		t = &pollSlot{}
		t.held.Init(lp.cluster.Host, 1)
		lp.byQueue[key] = t
	}
	t.users++
	first = !lp.watching
	lp.watching = true
	return t, first
}

func (lp *longPolls) leave(key string, t *pollSlot) {
	lp.mu.Lock()
	defer lp.mu.Unlock()
	t.users--
	if t.users == 0 {
		delete(lp.byQueue, key)
	}
}

func (lp *longPolls) setInterrupt(t *pollSlot, interrupt func()) {
	lp.mu.Lock()
	defer lp.mu.Unlock()
	t.interrupt = interrupt
}

func (lp *longPolls) interrupts() (list []func()) {
	lp.mu.Lock()
	defer lp.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(lp.byQueue)) {
		if interrupt := lp.byQueue[key].interrupt; interrupt != nil {
			list = append(list, interrupt)
		}
	}
	return list
}

// endPollsOnDrain interrupts the running polls when the broker begins to drain, which is the first step of its
// shutdown. Later polls check for draining themselves.
func (lp *longPolls) endPollsOnDrain(sc *host.Scope) {
	if lp.cluster.Supervisor.AwaitDraining(sc, 0) == nil {
		for _, interrupt := range lp.interrupts() {
			interrupt()
		}
	}
}

// await waits until another receive is worth trying, and then returns true. It returns false at the time until, or when
// the broker drains.
func (lp *longPolls) await(sc *host.Scope, r queuerpc.Target, receive queuerpc.Receive, until host.Time) bool {
	if lp.cluster.Now() >= until {
		return false
	}
	sc, cancel := sc.Child(until)
	defer cancel()
	key := string(r.Topic[:]) + r.Group
	t, first := lp.join(key)
	defer lp.leave(key, t)
	if first {
		lp.cluster.Go("broker.queue.drain", lp.endPollsOnDrain)
	}
	if t.held.Acquire(sc, 1) != nil {
		return false
	}
	defer t.held.Release(1)
	lp.setInterrupt(t, cancel)
	defer lp.setInterrupt(t, nil)
	op := queuerpc.Await{For: receive, WaitMs: queuerpc.AwaitMax.Milliseconds()}
	for sc.Err() == nil && !lp.cluster.Supervisor.Draining() {
		switch err := lp.pollLeaders(sc, r, op); {
		case errors.Is(err, errReady), errors.Is(err, queuedef.ErrNotFound):
			return true
		case !errors.Is(err, errNotReady): // a failure, which the caller's next receive will report
			return lp.cluster.Host.Sleep(sc, queuerpc.AwaitRetry) == nil
		}
	}
	return false
}

// pollLeaders polls all leaders of a queue, and returns errReady, errNotReady or the failure of the first that
// responds.
func (lp *longPolls) pollLeaders(sc *host.Scope, r queuerpc.Target, op queuerpc.Await) error {
	groups := lp.cluster.ByLeader(r.Topic)
	polls := lp.polls.Add(int64(len(groups)))
	defer lp.polls.Add(-int64(len(groups)))
	if polls > pollsMax || host.Buggify(lp.cluster.Host, "broker.queue.callback") {
		return lp.awaitCallBack(sc, r, op, groups)
	}
	return fanout.Each(sc, lp.cluster.Host, len(groups), len(groups), func(sc *host.Scope, i int) error {
		got, err := cluster.Call(sc, lp.cluster, r, op, groups[i]...)
		switch {
		case err != nil:
			return err
		case got.Ready:
			return errReady
		}
		return errNotReady
	})
}

// awaitCallBack is pollLeaders without a request in flight. Each leader replies at once, and sends a wakeup when it has
// a message. groups has the partitions of each leader.
func (lp *longPolls) awaitCallBack(sc *host.Scope, r queuerpc.Target, poll queuerpc.Await, groups [][]int32) error {
	parker := lp.cluster.Host.Parker() // not released: after a kill, the task that waits on it may outlast this one
	id, stop := lp.cluster.Wakeups.Listen(parker.Unpark)
	defer stop()
	lp.cluster.Wakeups.WatchBrokers()
	op := queuerpc.CallBack{Await: poll, Holder: id}
	until := lp.cluster.Now().Add(queuerpc.AwaitMax)
	// One task calls each leader, and one more waits for the wakeup.
	return fanout.Each(sc, lp.cluster.Host, len(groups)+1, len(groups)+1, func(sc *host.Scope, i int) error {
		if i < len(groups) {
			_, err := cluster.Call(sc, lp.cluster, r, op, groups[i]...)
			return err
		}
		if parker.Park(sc, until) != nil {
			return errNotReady
		}
		return errReady
	})
}
