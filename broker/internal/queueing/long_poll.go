package queueing

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
)

const (
	// pollsMax is how many long polls keep a request in flight. The leaders of further ones call back.
	pollsMax = forward.CallsMax / 4
)

// The ends of a round of long polls.
var (
	errReady    = errors.New("a message is visible")
	errNotReady = errors.New("no message is visible")
)

// longPolls lets one of this broker's receivers long-poll for each queue, so that a message wakes one and not all.
type longPolls struct {
	cluster  *Client
	polls    atomic.Int64
	mu       host.Mutex // guards the fields below, and users and interrupt of every turn
	byQueue  map[string]*pollSlot
	watching bool // a task waits for the broker to drain
}

type pollSlot struct {
	held      host.Semaphore
	users     int
	interrupt func() // ends the holder's long poll
}

func (lp *longPolls) init(c *Client) {
	lp.cluster, lp.byQueue = c, map[string]*pollSlot{}
	lp.mu.Init(c.Host)
}

// join returns the turn of a queue, and whether this is the first use of any.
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
	first, lp.watching = !lp.watching, true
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

// endPollsOnDrain interrupts the holders of turns. Their successors see for themselves that the broker drains.
func (lp *longPolls) endPollsOnDrain(sc *host.Scope) {
	if lp.cluster.Supervisor.AwaitDraining(sc, 0) == nil {
		for _, interrupt := range lp.interrupts() {
			interrupt()
		}
	}
}

// await reports whether another receive is worth trying, as soon as it is, and false at until.
func (lp *longPolls) await(sc *host.Scope, r rpcTarget, receive rpcReceive, until host.Time) bool {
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
	op := rpcAwait{For: receive, WaitMs: awaitMax.Milliseconds()}
	for sc.Err() == nil && !lp.cluster.Supervisor.Draining() {
		switch err := lp.pollLeaders(sc, r, op); {
		case errors.Is(err, errReady), errors.Is(err, ErrNotFound):
			return true
		case !errors.Is(err, errNotReady): // the receive reports it
			return lp.cluster.Host.Sleep(sc, awaitRetry) == nil
		}
	}
	return false
}

// pollLeaders returns what the first leader responds.
func (lp *longPolls) pollLeaders(sc *host.Scope, r rpcTarget, op rpcAwait) error {
	groups := lp.cluster.byLeader(r.Topic)
	polls := lp.polls.Add(int64(len(groups)))
	defer lp.polls.Add(-int64(len(groups)))
	if lp.cluster.Has(CallBacks) && (polls > pollsMax || host.Buggify(lp.cluster.Host, "broker.queue.callback")) {
		return lp.awaitCallBack(sc, r, op, groups)
	}
	return fanout.Each(sc, lp.cluster.Host, len(groups), len(groups), func(sc *host.Scope, i int) error {
		got, err := callLeader(sc, lp.cluster, r, op, groups[i]...)
		switch {
		case err != nil:
			return err
		case got.Ready:
			return errReady
		}
		return errNotReady
	})
}

// awaitCallBack is pollLeaders without a request in flight.
func (lp *longPolls) awaitCallBack(sc *host.Scope, r rpcTarget, poll rpcAwait, groups [][]int32) error {
	parker := lp.cluster.Host.Parker() // not released: after a kill, the task that waits on it may outlast this one
	id, stop := lp.cluster.Wakeups.listen(parker.Unpark)
	defer stop()
	lp.cluster.Wakeups.watchBrokers()
	op := rpcCallBack{Await: poll, Holder: id}
	until := lp.cluster.Now().Add(awaitMax)
	return fanout.Each(sc, lp.cluster.Host, len(groups)+1, len(groups)+1, func(sc *host.Scope, i int) error {
		if i < len(groups) {
			_, err := callLeader(sc, lp.cluster, r, op, groups[i]...)
			return err
		}
		if parker.Park(sc, until) != nil {
			return errNotReady
		}
		return errReady
	})
}
