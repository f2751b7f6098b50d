package queueing_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

func TestQueuesMayDifferOnlyInDotsAndUnderscores(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	for _, q.Queue.Name = range []string{"a.b.c", "a_b.c", "a_b_c"} {
		q.Declare(q.Queue.Name, nil)
		q.SendBodies(q.Queue.Name)
		testrig.Get(q, func(c bus.Client, sc *host.Scope) (bus.Info, error) {
			return c.Alter(sc, q.Queue.Name, func(s *bus.Settings) error { s.Wait = time.Second; return nil })
		})
	}
	q.Remove("a.b.c")
	q.RestartAll()
	for _, q.Queue.Name = range []string{"a_b.c", "a_b_c"} {
		q.Receive(10, 0, q.Queue.Name)
		q.Remove(q.Queue.Name)
	}
}

func TestANewDeadLetterQueueNeedsTheRightsOfWhoNamedIt(t *testing.T) {
	q := newEnforcingCluster(t)
	q.Declare("dead", nil)
	q.Do(q.Via, func(c *testrig.Client) {
		c.Allow("alice CREATE TOPIC orders")
		c.Allow("alice WRITE TOPIC dead")
	})
	q.User = "alice"
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1} })
	q.User = ""
	q.Do(q.Via, func(c *testrig.Client) { c.Revoke(new("dead")) })
	q.Remove("dead")
	q.Declare("dead", nil)
	q.SendBodies("a")
	q.Receive(1, 0, "a")
	q.Receive(1, 0, "a")
	require.Contains(t, q.Stalls(), "may not write")

	q.Do(q.Via, func(c *testrig.Client) { c.Allow("alice WRITE TOPIC dead") })
	q.Pass(time.Second)
	q.Receive(1, 0)
	require.Len(t, q.ReceiveFrom(bus.Queue{Name: "dead"}, 1, 0, 0), 1)
}

func TestAPurgeFreesDeduplicationIDs(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.FIFO = true })
	m := bus.Message{Key: []byte("k"), Body: []byte("a"), DedupID: "id"}
	q.Send(m)
	q.Purge()
	for _, duplicate := range []bool{false, true} {
		q.RestartAll()
		require.Equal(t, duplicate, q.Send(m)[0].Duplicate)
	}
	q.Receive(10, 0, "a")
}

func TestAConsumerGroupIsResetInBothDirections(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(testrig.Topic, 1) })
	q.Queue.Group, q.Queue.Consumer = "billing", true
	q.SendBodies("k=0", "k=1", "2")
	for _, step := range []struct {
		offset int64
		want   []string
	}{{2, []string{"2"}}, {1, []string{"k=1", "2"}}, {3, nil}} {
		require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error { return c.CreateGroup(sc, q.Queue, 0) }))
		require.NoError(t, q.Try(func(_ bus.Client, sc *host.Scope) error {
			return q.Via.QueueService().Groups.Reset(sc, "billing", testrig.Topic, 0, step.offset)
		}))
		q.RestartAll()
		q.Receive(10, time.Hour, step.want...)
	}
	require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error {
		return errors.Join(c.DeleteGroup(sc, q.Queue), c.CreateGroup(sc, q.Queue, 0))
	}))
	q.Receive(10, time.Hour, "k=0", "k=1", "2")
}

func TestTheTraceHeaderOfARequestReachesTheConsumer(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		w := c.HTTP(testrig.SQSPort)
		w.OK("CreateQueue", testrig.CreateJobs)
		w.Write(w.Head("POST /", testrig.SQSTarget("SendMessage")+"X-Amzn-Trace-Id: Root=1\r\n",
			len(testrig.SendJob)) + testrig.SendJob)
		w.Response()
		got := w.Receive("jobs", `,"AttributeNames":["AWSTraceHeader"]`)
		assert.Equal(t, map[string]string{"AWSTraceHeader": "Root=1"}, got[0].Attributes)
	})
}
