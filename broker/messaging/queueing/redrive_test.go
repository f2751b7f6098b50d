package queueing_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

func runRedrive(q *testrig.QueueCluster, want bus.Redrive) bus.Redriven {
	q.T.Helper()
	return testrig.Get(q, func(c bus.Client, sc *host.Scope) (bus.Redriven, error) {
		return bus.DeadLetters(c).Redrive(sc, want)
	})
}

func TestRedriveReturnsLettersToTheirSources(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Declare("dead", nil)
	for _, name := range []string{"gone", testrig.Topic} {
		q.Declare(name, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1} })
		q.Queue.Name = name
		q.SendBodies("a", "b", "c")
		q.RejectAll()
	}
	require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, "gone") }))
	done := runRedrive(q, bus.Redrive{Queue: "dead", Max: 1})
	require.ErrorIs(t, done.Refusal, bus.ErrNotFound)
	require.Equal(t, 1, done.Moved)
	q.RejectAll() // "a" dies again, beyond the end that the next step has
	require.Equal(t, 2, runRedrive(q, bus.Redrive{Queue: "dead", Ends: []int64{6}}).Moved)
	back := q.Receive(10, time.Minute, "b", "c")[0]
	require.EqualValues(t, 1, back.Count+back.EarlierCount)
	q.Queue = testrig.DeadQueue
	require.EqualValues(t, 1, q.Receive(10, time.Minute, "a", "b", "c", "a")[0].Count, "passing is no delivery")
}

func TestRedriveLooksPastUrgentNewMessagesAndKeepsPriorities(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare("dead", nil)
	q.Declare("next", nil)
	q.Queue = testrig.DeadQueue
	send := func(body, priority string) {
		q.Send(bus.Message{
			Body: []byte(body), Headers: []batch.Header{{Key: queuedef.HeaderPriority, Value: []byte(priority)}},
		})
	}
	send("old", "16")
	send("urgent", "1")
	require.Equal(t, 1, runRedrive(q, bus.Redrive{Queue: "dead", To: "next", Max: 1, Ends: []int64{1}}).Moved)
	require.Equal(t, 1, runRedrive(q, bus.Redrive{Queue: "dead", To: "next"}).Moved)
	q.Pass(time.Second)
	q.Queue.Name = "next"
	q.Receive(10, time.Minute, "urgent", "old")
}

func TestRedriveRestoresTheRoutingKey(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare("dead", func(s *bus.Settings) { s.DeadRoute.MaxReceives = 1 })
	q.Queue = testrig.DeadQueue
	q.SendBodies("no dead letter")
	q.Queue.Name = testrig.Topic
	q.Declare(testrig.Topic, func(s *bus.Settings) {
		s.DeadRoute = bus.DeadRoute{Enabled: true, ReplaceKey: true, Key: "dead"}
	})
	q.SendBodies("a")
	q.RejectAll()
	require.Equal(t, 1, runRedrive(q, bus.Redrive{Queue: "dead"}).Moved)
	again := runRedrive(q, bus.Redrive{Queue: "dead"})
	require.Zero(t, again.Moved)
	require.ErrorContains(t, again.Refusal, "offset 0 stays")
	back := q.Receive(10, time.Minute, "a")[0]
	_, routed := queuedef.RoutedBy(back.Key, back.Headers)
	require.True(t, routed)
	require.Equal(t, testrig.Topic, string(back.Key))
}

func TestRedriveReachesOnlyTheGroupThatFailed(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(testrig.Topic, 1) })
	q.SendBodies("a")
	for _, group := range []string{"other", "failing"} {
		q.Queue = bus.Queue{Name: testrig.Topic, Group: group, Consumer: true}
		require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error { return c.CreateGroup(sc, q.Queue, 0) }))
	}
	q.RejectAll()
	require.Equal(t, 1, runRedrive(q, bus.Redrive{Queue: ".DLQ.failing"}).Moved)
	require.Zero(t, runRedrive(q, bus.Redrive{Queue: ".DLQ.failing"}).Moved)
	q.Receive(10, time.Minute, "a")
	q.Queue.Group = "other"
	q.Receive(10, time.Minute, "a")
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
	q := testrig.NewQueueCluster(t, 2)
	q.Declare("dead", func(s *bus.Settings) { s.DeadRoute.MaxReceives = deliveryLimit })
	q.Declare(testrig.Topic, nil)
	q.Receive(1, time.Second) // creates the topic of the queues' state
	q.Queue = testrig.DeadQueue
	q.SendBodies(testrig.Numbered(3)...)
	q.Stats() // loads the queue
	want, c := bus.Redrive{Queue: "dead", To: testrig.Topic}, q.Via.Bus().Authorized(nil)
	ended, left := false, steps
	require.NoError(t, q.World.Do(q.Via.Machine, func(h host.Host, _ *host.Scope) error {
		h.Go(nil, "redrive", func(sc *host.Scope) {
			_, _ = bus.DeadLetters(c).Redrive(sc, want)
			ended = true
		})
		return nil
	}))
	require.NoError(t, q.World.Run(func() bool {
		left--
		return left <= 0
	}))
	q.RestartAll()
	q.Pass(20 * time.Second)
	runRedrive(q, want)
	q.Queue.Name = testrig.Topic
	got := slices.Sorted(slices.Values(testrig.BodiesOf(q.Drain(0))))
	require.Equal(t, testrig.Numbered(3), slices.Compact(got), "crash after %d steps, delivery limit %d", steps,
		deliveryLimit)
	return ended
}
