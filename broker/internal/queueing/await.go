package queueing

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
)

const (
	// awaitMax bounds one long poll at a leader, and so how late a silent leader is noticed.
	awaitMax = 10 * time.Second
	// awaitRetry spaces the attempts while a leader refuses long polls.
	awaitRetry = 250 * time.Millisecond
	// pollsMax is how many long polls keep a request in flight. The leaders of further ones call back.
	pollsMax = forward.CallsMax / 4
)

// The ends of a round of long polls.
var (
	errReady    = errors.New("a message is visible")
	errNotReady = errors.New("no message is visible")
)

// turns lets one of this broker's receivers long-poll for each queue, so that a message wakes one and not all.
type turns struct {
	s        *Service
	polls    atomic.Int64
	mu       host.Mutex // guards the fields below, and users and interrupt of every turn
	byQueue  map[string]*turn
	watching bool // a task waits for the broker to drain
}

type turn struct {
	held      host.Semaphore
	users     int
	interrupt func() // ends the holder's long poll
}

func (ts *turns) init(s *Service) {
	ts.s, ts.byQueue = s, map[string]*turn{}
	ts.mu.Init(s.h)
}

// join returns the turn of a queue, and whether this is the first use of any.
func (ts *turns) join(key string) (_ *turn, first bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.byQueue[key]
	if t == nil {
		t = &turn{}
		t.held.Init(ts.s.h, 1)
		ts.byQueue[key] = t
	}
	t.users++
	first, ts.watching = !ts.watching, true
	return t, first
}

func (ts *turns) leave(key string, t *turn) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t.users--
	if t.users == 0 {
		delete(ts.byQueue, key)
	}
}

func (ts *turns) setInterrupt(t *turn, interrupt func()) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t.interrupt = interrupt
}

func (ts *turns) interrupts() (list []func()) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(ts.byQueue)) {
		if interrupt := ts.byQueue[key].interrupt; interrupt != nil {
			list = append(list, interrupt)
		}
	}
	return list
}

// endPollsOnDrain interrupts the holders of turns. Their successors see for themselves that the broker drains.
func (ts *turns) endPollsOnDrain(sc *host.Scope) {
	if ts.s.deps.Supervisor.AwaitDraining(sc, 0) == nil {
		for _, interrupt := range ts.interrupts() {
			interrupt()
		}
	}
}

// await reports whether another receive is worth trying, as soon as it is, and false at until.
func (ts *turns) await(sc *host.Scope, r request, until host.Time) bool {
	s := ts.s
	if s.h.Now() >= until {
		return false
	}
	sc, cancel := sc.Child(until)
	defer cancel()
	key := string(r.topic[:]) + r.group
	t, first := ts.join(key)
	defer ts.leave(key, t)
	if first {
		s.h.Go(s.deps.Supervisor.Root, "broker.queue.drain", ts.endPollsOnDrain)
	}
	if t.held.Acquire(sc, 1) != nil {
		return false
	}
	defer t.held.Release(1)
	ts.setInterrupt(t, cancel)
	defer ts.setInterrupt(t, nil)
	r.op, r.waitMs = opAwait, awaitMax.Milliseconds()
	for sc.Err() == nil && !s.deps.Supervisor.Draining() {
		switch err := ts.pollLeaders(sc, r); {
		case errors.Is(err, errReady), errors.Is(err, ErrNotFound):
			return true
		case !errors.Is(err, errNotReady): // the receive reports it
			return s.h.Sleep(sc, awaitRetry) == nil
		}
	}
	return false
}

// pollLeaders returns what the first leader responds.
func (ts *turns) pollLeaders(sc *host.Scope, r request) error {
	s := ts.s
	groups := s.byLeader(&r)
	polls := ts.polls.Add(int64(len(groups)))
	defer ts.polls.Add(-int64(len(groups)))
	if s.hasDeliveryLevel() && (polls > pollsMax || host.Buggify(s.h, "broker.queue.callback")) {
		return ts.awaitCallBack(sc, r, groups)
	}
	return fanout.Each(sc, s.h, len(groups), len(groups), func(sc *host.Scope, i int) error {
		got, err := s.call(sc, r, groups[i]...)
		switch {
		case err != nil:
			return err
		case got.ready:
			return errReady
		}
		return errNotReady
	})
}

// awaitCallBack is pollLeaders without a request in flight.
func (ts *turns) awaitCallBack(sc *host.Scope, r request, groups [][]int32) error {
	s := ts.s
	parker := s.h.Parker() // not released: after a kill, the task that waits on it may outlast this one
	id, stop := s.wakeups.listen(parker.Unpark)
	defer stop()
	s.wakeups.watchBrokers()
	r.op, r.hold = opCallBack, &holdRequest{holder: id}
	until := s.h.Now().Add(awaitMax)
	return fanout.Each(sc, s.h, len(groups)+1, len(groups)+1, func(sc *host.Scope, i int) error {
		if i < len(groups) {
			_, err := s.call(sc, r, groups[i]...)
			return err
		}
		if parker.Park(sc, until) != nil {
			return errNotReady
		}
		return errReady
	})
}
