package broker_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

func (q *queues) remove(name string) {
	require.NoError(q.t, q.try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, name) }))
}

func TestQueuesMayDifferOnlyInDotsAndUnderscores(t *testing.T) {
	q := newQueues(t, 2)
	for _, q.queue.Name = range []string{"a.b.c", "a_b.c", "a_b_c"} {
		q.declare(q.queue.Name, nil)
		q.sendBodies(q.queue.Name)
		get(q, func(c bus.Client, sc *host.Scope) (bus.Info, error) {
			return c.Alter(sc, q.queue.Name, func(s *bus.Settings) error { s.Wait = time.Second; return nil })
		})
	}
	q.remove("a.b.c")
	q.restartAll()
	for _, q.queue.Name = range []string{"a_b.c", "a_b_c"} {
		q.receive(10, 0, q.queue.Name)
		q.remove(q.queue.Name)
	}
}

func TestANewDeadLetterQueueNeedsTheRightsOfWhoNamedIt(t *testing.T) {
	q := queuesOn(aclCluster(t, enforcing))
	q.declare("dead", nil)
	q.do(q.via, func(c *wire) {
		c.allow("alice CREATE TOPIC orders")
		c.allow("alice WRITE TOPIC dead")
	})
	q.user = "alice"
	q.declare(wireTopic, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1} })
	q.user = ""
	q.do(q.via, func(c *wire) { c.revoke(new("dead")) })
	q.remove("dead")
	q.declare("dead", nil)
	q.sendBodies("a")
	q.receive(1, 0, "a")
	q.receive(1, 0, "a")
	require.Contains(t, q.stalls(), "may not write")

	q.do(q.via, func(c *wire) { c.allow("alice WRITE TOPIC dead") })
	q.pass(time.Second)
	q.receive(1, 0)
	require.Len(t, q.receiveFrom(bus.Queue{Name: "dead"}, 1, 0, 0), 1)
}

func TestAPurgeFreesDeduplicationIDs(t *testing.T) {
	q := newQueues(t, 1)
	q.declare(wireTopic, func(s *bus.Settings) { s.FIFO = true })
	m := bus.Message{Key: []byte("k"), Body: []byte("a"), DedupID: "id"}
	q.send(m)
	q.purge()
	for _, duplicate := range []bool{false, true} {
		q.restartAll()
		require.Equal(t, duplicate, q.send(m)[0].Duplicate)
	}
	q.receive(10, 0, "a")
}

func TestAConsumerGroupIsResetInBothDirections(t *testing.T) {
	q := newQueues(t, 2)
	q.do(q.via, func(c *wire) { c.topic(wireTopic, 1) })
	q.queue.Group, q.queue.Consumer = "billing", true
	q.sendBodies("k=0", "k=1", "2")
	for _, step := range []struct {
		offset int64
		want   []string
	}{{2, []string{"2"}}, {1, []string{"k=1", "2"}}, {3, nil}} {
		require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error { return c.CreateGroup(sc, q.queue, 0) }))
		require.NoError(t, q.try(func(_ bus.Client, sc *host.Scope) error {
			return q.via.b.QueueService().Groups.Reset(sc, "billing", wireTopic, 0, step.offset)
		}))
		q.restartAll()
		q.receive(10, time.Hour, step.want...)
	}
	require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error {
		return errors.Join(c.DeleteGroup(sc, q.queue), c.CreateGroup(sc, q.queue, 0))
	}))
	q.receive(10, time.Hour, "k=0", "k=1", "2")
}

func TestTheTraceHeaderOfARequestReachesTheConsumer(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root")
	r.do(r.broker(1), func(c *wire) {
		w := c.web(sqsPort)
		w.ok("CreateQueue", createJobs)
		w.write(w.head("POST /", sqsTarget("SendMessage")+"X-Amzn-Trace-Id: Root=1\r\n", len(sendJob)) + sendJob)
		w.response()
		got := w.receive("jobs", `,"AttributeNames":["AWSTraceHeader"]`)
		assert.Equal(t, map[string]string{"AWSTraceHeader": "Root=1"}, got[0].Attributes)
	})
}
