package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	pb "github.com/weirmq/weir/internal/rocketmqpb"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/objectstore"
)

// withClientMemory has one broker with a small pool.
func withClientMemory(t *testing.T, bytes int64) *queues {
	c := newCluster(t, 0)
	m := c.add()
	m.shape = func(_ host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
		cfg.ClientMemory.Bytes, cfg.ProducerMemory = bytes, bytes/16
		cfg.Listeners.AMQP = []broker.Listener{{Listen: m.m.Name() + ":" + amqpPort}}
		cfg.Listeners.Remoting = []broker.Listener{{Listen: ":" + remotingPort}}
		return s
	}
	c.begin(m)
	c.serves(m)
	return queuesOn(c)
}

// untilRefused returns how many attempts were admitted.
func untilRefused(t *testing.T, admitted func(i int) bool) int {
	for i := range 10_000 {
		if !admitted(i) {
			return i
		}
	}
	t.Error("the heavy client was never refused")
	return 0
}

func TestIdleAMQPConsumersAreCheapAndStayRegistered(t *testing.T) {
	const consumers = 1000
	q := withClientMemory(t, 3<<20)
	used := &q.broker(1).b.Counters().ClientMemoryBytes
	q.do(q.broker(1), func(c *wire) {
		k, declare := c.amqp(), amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "jobs"}
		k.call(declare)
		for range consumers {
			k.call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: "jobs"})
		}
		c.must(c.h.Sleep(c.sc, 2*bus.RenewedLease))
		assert.EqualValues(t, consumers, k.call(declare).Consumers)
		k.publish("", "jobs")
		k.await(amqpwire.BasicDeliver)
		k.call(amqpwire.Method{ID: amqpwire.ChannelClose})
		assert.Zero(t, c.amqp().call(declare).Consumers)
		c.must(c.h.Sleep(c.sc, 2*time.Second))
		assert.Less(t, used.Load(), int64(100<<10))
	})
}

func TestAFullFIFOQueueLeavesRoomForItsNeighbour(t *testing.T) {
	q := withClientMemory(t, 1<<20)
	fill := func(name string) int {
		q.declare(name, func(s *bus.Settings) { s.FIFO = true })
		return 10 * untilRefused(t, func(int) bool {
			return get(q, func(c bus.Client, sc *host.Scope) ([]bus.Sent, error) {
				return c.Send(sc, name, messages(numbered(10)...))
			})[0].Err == nil
		})
	}
	require.Greater(t, fill("bulk"), 3000)
	require.Greater(t, fill("quiet"), 400, "more than any partition is granted")
}

func TestPassingProducersArePackedAndLeaveRoomForOtherTopics(t *testing.T) {
	const pool = 1 << 20
	q := withClientMemory(t, pool)
	q.do(q.broker(1), func(c *wire) {
		c.topic(wireTopic, 1)
		other := keyedBy(0, 0)
		other.Topics[0].Topic, other.Topics[0].TopicID = "other", c.topic("other", 1)
		c.idle(time.Second)
		fit := untilRefused(t, func(i int) bool { return c.produced(keyedBy(int64(i), 0)).ErrorCode == 0 })
		assert.Greater(t, fit, 3*pool/16/160)
		assert.Zero(t, c.produced(other).ErrorCode)
		for id := range int64(fit) {
			c.requireRetry(id, id)
		}
	})
}

func TestATenantLeavesCoordinatorMemoryToOthers(t *testing.T) {
	const commitSize, policyViolation = 28, 44
	for refusal, create := range map[int16]func(c *wire, name string) int16{
		commitSize: func(c *wire, name string) int16 {
			ask[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: name})
			return ask[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
				Version: 8, Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
					{Topic: wireTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
				},
			}).Topics[0].Partitions[0].ErrorCode
		},
		policyViolation: func(c *wire, name string) int16 {
			newTxnSession(name).find(c)
			return ask[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{
				TransactionalID: &name, TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1,
			}).ErrorCode
		},
	} {
		q := withClientMemory(t, 4<<20)
		name := func(owner string, i int) string { return fmt.Sprintf("ns.%s.%01000d", owner, i) }
		q.do(q.broker(1), func(c *wire) {
			c.topic(wireTopic, 1)
			c.untilAccepted(func() int16 { return create(c, "first") })
			c.idle(time.Second)
			assert.Greater(t, untilRefused(t, func(i int) bool { return create(c, name("a", i)) == 0 }), 500)
		})
		q.restartAll()
		q.do(q.broker(1), func(c *wire) {
			c.idle(time.Second)
			assert.Equal(t, refusal, create(c, name("a", -1)))
			assert.Greater(t, untilRefused(t, func(i int) bool { return create(c, name("b", i)) == 0 }), 20)
		})
	}
}

func TestDelayedMessagesAreTheirTenantsStorage(t *testing.T) {
	const delays = "__delay-of-a"
	r := rocketTenants(t)
	send := func(c *wire, owner, body string, delay time.Duration) (*rocket, string) {
		k := c.rocket(signedRocketPort)
		k.sign(r.keys[owner], c.h.Wall())
		assert.Equal(t, rocketOK, k.route())
		return k, k.send(body, func(m *pb.Message) {
			m.SystemProperties.DeliveryTimestamp = &pb.Time{Seconds: c.h.Wall().Add(delay).Unix()}
		})
	}
	exists := func(c *wire) bool {
		req := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new(delays)}}}
		return ask[*kmsg.MetadataResponse](c, req).Topics[0].ErrorCode == 0
	}
	r.do(r.broker(1), func(c *wire) {
		c.changePayer("a", tenant.Alter, setting(tenant.Storage.Key(), "10000"))
		_, status := send(c, "a", strings.Repeat("x", 20_000), time.Hour)
		assert.Equal(t, rocketOK, status, "its delay topic does not count towards its two partitions")
		c.idle(3 * time.Minute)
		_, status = send(c, "a", "more", time.Hour)
		assert.Contains(t, status, "--max-storage")
		deletion := &kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{delays}, TimeoutMillis: 1000}
		assert.NotZero(t, ask[*kmsg.DeleteTopicsResponse](c, deletion).Topics[0].ErrorCode)
		assert.True(t, exists(c))

		b, _ := send(c, "b", "soon", 9*time.Second)
		c.changePayer("a", tenant.Purge)
		assert.False(t, exists(c))
		b.expect(0)
		b.expect(10, "soon#1")
	})
	require.GreaterOrEqual(t, r.billed("a", 0)[0].StoredByteSeconds, uint64(20_000*59))
}
