package broker_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/host"
)

var deadQueue = bus.Queue{Name: "dead"}

func (q *queues) redrive(want bus.Redrive) bus.Redriven {
	q.t.Helper()
	return get(q, func(c bus.Client, sc *host.Scope) (bus.Redriven, error) {
		return bus.DeadLetters(c).Redrive(sc, want)
	})
}

// rejectAll makes dead letters of the visible messages.
func (q *queues) rejectAll() {
	q.t.Helper()
	for _, d := range q.receiveFrom(q.queue, 1000, time.Minute, 0) {
		require.NoError(q.t, q.settle(bus.Ack{Receipt: d.Receipt, Reject: true})[0])
	}
	q.receive(1, time.Second)
	q.pass(5 * time.Second)
}

func TestRedriveReturnsLettersToTheirSources(t *testing.T) {
	q := newQueues(t, 2)
	q.declare("dead", nil)
	for _, name := range []string{"gone", wireTopic} {
		q.declare(name, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1} })
		q.queue.Name = name
		q.sendBodies("a", "b", "c")
		q.rejectAll()
	}
	require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, "gone") }))
	done := q.redrive(bus.Redrive{Queue: "dead", Max: 1})
	require.ErrorIs(t, done.Refusal, bus.ErrNotFound)
	require.Equal(t, 1, done.Moved)
	q.rejectAll() // "a" dies again, beyond the end that the next step has
	require.Equal(t, 2, q.redrive(bus.Redrive{Queue: "dead", Ends: []int64{6}}).Moved)
	back := q.receive(10, time.Minute, "b", "c")[0]
	require.EqualValues(t, 1, back.Count+back.EarlierCount)
	q.queue = deadQueue
	require.EqualValues(t, 1, q.receive(10, time.Minute, "a", "b", "c", "a")[0].Count, "passing is no delivery")
}

func TestRedriveLooksPastUrgentNewMessagesAndKeepsPriorities(t *testing.T) {
	q := newQueues(t, 1)
	q.declare("dead", nil)
	q.declare("next", nil)
	q.queue = deadQueue
	send := func(body, priority string) {
		q.send(bus.Message{
			Body: []byte(body), Headers: []batch.Header{{Key: queuedef.HeaderPriority, Value: []byte(priority)}},
		})
	}
	send("old", "16")
	send("urgent", "1")
	require.Equal(t, 1, q.redrive(bus.Redrive{Queue: "dead", To: "next", Max: 1, Ends: []int64{1}}).Moved)
	require.Equal(t, 1, q.redrive(bus.Redrive{Queue: "dead", To: "next"}).Moved)
	q.pass(time.Second)
	q.queue.Name = "next"
	q.receive(10, time.Minute, "urgent", "old")
}

func TestRedriveRestoresTheRoutingKey(t *testing.T) {
	q := newQueues(t, 1)
	q.declare("dead", func(s *bus.Settings) { s.DeadRoute.MaxReceives = 1 })
	q.queue = deadQueue
	q.sendBodies("no dead letter")
	q.queue.Name = wireTopic
	q.declare(wireTopic, func(s *bus.Settings) {
		s.DeadRoute = bus.DeadRoute{Enabled: true, ReplaceKey: true, Key: "dead"}
	})
	q.sendBodies("a")
	q.rejectAll()
	require.Equal(t, 1, q.redrive(bus.Redrive{Queue: "dead"}).Moved)
	again := q.redrive(bus.Redrive{Queue: "dead"})
	require.Zero(t, again.Moved)
	require.ErrorContains(t, again.Refusal, "offset 0 stays")
	back := q.receive(10, time.Minute, "a")[0]
	_, routed := queuedef.RoutedBy(back.Key, back.Headers)
	require.True(t, routed)
	require.Equal(t, wireTopic, string(back.Key))
}

func TestRedriveReachesOnlyTheGroupThatFailed(t *testing.T) {
	q := newQueues(t, 1)
	q.do(q.via, func(c *wire) { c.topic(wireTopic, 1) })
	q.sendBodies("a")
	for _, group := range []string{"other", "failing"} {
		q.queue = bus.Queue{Name: wireTopic, Group: group, Consumer: true}
		require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error { return c.CreateGroup(sc, q.queue, 0) }))
	}
	q.rejectAll()
	require.Equal(t, 1, q.redrive(bus.Redrive{Queue: ".DLQ.failing"}).Moved)
	require.Zero(t, q.redrive(bus.Redrive{Queue: ".DLQ.failing"}).Moved)
	q.receive(10, time.Minute, "a")
	q.queue.Group = "other"
	q.receive(10, time.Minute, "a")
}

func TestAnInterruptedRedriveLosesNothing(t *testing.T) {
	for limit := range int32(2) { // with 1, the first lease that runs out drops its message
		steps := 1
		for !crashRedrive(t, limit, steps) {
			steps += 5
		}
		require.Greater(t, steps, 20, "too few crashes have interrupted it")
	}
}

// crashRedrive kills all brokers after so many steps of the simulation, and reports whether the redrive had ended.
func crashRedrive(t *testing.T, deliveryLimit int32, steps int) bool {
	q := newQueues(t, 2)
	q.declare("dead", func(s *bus.Settings) { s.DeadRoute.MaxReceives = deliveryLimit })
	q.declare(wireTopic, nil)
	q.receive(1, time.Second) // creates the topic of the queues' state
	q.queue = deadQueue
	q.sendBodies(numbered(3)...)
	q.stats() // loads the queue
	want, c := bus.Redrive{Queue: "dead", To: wireTopic}, q.via.b.Bus().Authorized(nil)
	ended, left := false, steps
	require.NoError(t, q.w.Do(q.via.m, func(h host.Host, _ *host.Scope) error {
		h.Go(nil, "redrive", func(sc *host.Scope) {
			_, _ = bus.DeadLetters(c).Redrive(sc, want)
			ended = true
		})
		return nil
	}))
	require.NoError(t, q.w.Run(func() bool {
		left--
		return left <= 0
	}))
	q.restartAll()
	q.pass(20 * time.Second)
	q.redrive(want)
	q.queue.Name = wireTopic
	got := slices.Sorted(slices.Values(bodiesOf(q.drain(0))))
	require.Equal(t, numbered(3), slices.Compact(got), "crash after %d steps, delivery limit %d", steps, deliveryLimit)
	return ended
}
