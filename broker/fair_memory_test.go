package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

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
	q := testrig.WithClientMemory(t, 3<<20)
	used := &q.Broker(1).Broker.Counters().ClientMemoryBytes
	q.Do(q.Broker(1), func(c *testrig.Client) {
		k, declare := c.AMQP(), amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "jobs"}
		k.Call(declare)
		for range consumers {
			k.Call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: "jobs"})
		}
		c.Must(c.Host.Sleep(c.Scope, 2*bus.RenewedLease))
		assert.EqualValues(t, consumers, k.Call(declare).Consumers)
		k.Publish("", "jobs")
		k.Await(amqpwire.BasicDeliver)
		k.Call(amqpwire.Method{ID: amqpwire.ChannelClose})
		assert.Zero(t, c.AMQP().Call(declare).Consumers)
		c.Must(c.Host.Sleep(c.Scope, 2*time.Second))
		assert.Less(t, used.Load(), int64(100<<10))
	})
}

func TestAFullFIFOQueueLeavesRoomForItsNeighbour(t *testing.T) {
	q := testrig.WithClientMemory(t, 1<<20)
	fill := func(name string) int {
		q.Declare(name, func(s *bus.Settings) { s.FIFO = true })
		return 10 * untilRefused(t, func(int) bool {
			return testrig.Get(q, func(c bus.Client, sc *host.Scope) ([]bus.Sent, error) {
				return c.Send(sc, name, testrig.Messages(testrig.Numbered(10)...))
			})[0].Err == nil
		})
	}
	require.Greater(t, fill("bulk"), 3000)
	require.Greater(t, fill("quiet"), 400, "more than any partition is granted")
}

func TestPassingProducersArePackedAndLeaveRoomForOtherTopics(t *testing.T) {
	const pool = 1 << 20
	q := testrig.WithClientMemory(t, pool)
	q.Do(q.Broker(1), func(c *testrig.Client) {
		c.CreateTopic(wireTopic, 1)
		other := keyedBy(0, 0)
		other.Topics[0].Topic, other.Topics[0].TopicID = "other", c.CreateTopic("other", 1)
		c.Idle(time.Second)
		fit := untilRefused(t, func(i int) bool { return c.Produce(keyedBy(int64(i), 0)).ErrorCode == 0 })
		assert.Greater(t, fit, 3*pool/16/160)
		assert.Zero(t, c.Produce(other).ErrorCode)
		for id := range int64(fit) {
			wireOf(c).requireRetry(id, id)
		}
	})
}

func TestATenantLeavesCoordinatorMemoryToOthers(t *testing.T) {
	const commitSize, policyViolation = 28, 44
	for refusal, create := range map[int16]func(c *testrig.Client, name string) int16{
		commitSize: func(c *testrig.Client, name string) int16 {
			testrig.Ask[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: name})
			return testrig.Ask[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
				Version: 8, Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
					{Topic: wireTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
				},
			}).Topics[0].Partitions[0].ErrorCode
		},
		policyViolation: func(c *testrig.Client, name string) int16 {
			newTxnSession(name).find(wireOf(c))
			return testrig.Ask[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{
				TransactionalID: &name, TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1,
			}).ErrorCode
		},
	} {
		q := testrig.WithClientMemory(t, 4<<20)
		name := func(owner string, i int) string { return fmt.Sprintf("ns.%s.%01000d", owner, i) }
		q.Do(q.Broker(1), func(c *testrig.Client) {
			c.CreateTopic(wireTopic, 1)
			wireOf(c).untilAccepted(func() int16 { return create(c, "first") })
			c.Idle(time.Second)
			assert.Greater(t, untilRefused(t, func(i int) bool { return create(c, name("a", i)) == 0 }), 500)
		})
		q.RestartAll()
		q.Do(q.Broker(1), func(c *testrig.Client) {
			c.Idle(time.Second)
			if refusal == policyViolation { // a restart renews the allowance of each client, which holds one such id
				assert.Zero(t, create(c, name("a", -2)))
			}
			assert.Equal(t, refusal, create(c, name("a", -1)))
			assert.Greater(t, untilRefused(t, func(i int) bool { return create(c, name("b", i)) == 0 }), 20)
		})
	}
}

func TestDelayedMessagesAreTheirTenantsStorage(t *testing.T) {
	const delays = "__delay-of-a"
	r := testrig.NewRocketMQTenants(t)
	send := func(c *testrig.Client, owner, body string, delay time.Duration) (*testrig.GRPCClient, string) {
		k := c.GRPC(testrig.SignedGRPCPort)
		k.Sign(r.Keys[owner], c.Host.Wall())
		assert.Equal(t, testrig.GRPCOK, k.Route())
		return k, k.Send(body, func(m *pb.Message) {
			m.SystemProperties.DeliveryTimestamp = &pb.Time{Seconds: c.Host.Wall().Add(delay).Unix()}
		})
	}
	exists := func(c *testrig.Client) bool {
		req := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new(delays)}}}
		return testrig.Ask[*kmsg.MetadataResponse](c, req).Topics[0].ErrorCode == 0
	}
	r.Do(r.Broker(1), func(c *testrig.Client) {
		c.ChangeTenant("a", tenant.Alter, testrig.Setting(tenant.Storage.Key(), "10000"))
		_, status := send(c, "a", strings.Repeat("x", 20_000), time.Hour)
		assert.Equal(t, testrig.GRPCOK, status, "its delay topic does not count towards its two partitions")
		c.Idle(3 * time.Minute)
		_, status = send(c, "a", "more", time.Hour)
		assert.Contains(t, status, "--max-storage")
		deletion := &kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{delays}, TimeoutMillis: 1000}
		assert.NotZero(t, testrig.Ask[*kmsg.DeleteTopicsResponse](c, deletion).Topics[0].ErrorCode)
		assert.True(t, exists(c))

		b, _ := send(c, "b", "soon", 9*time.Second)
		c.ChangeTenant("a", tenant.Purge)
		assert.False(t, exists(c))
		b.Expect(0)
		b.Expect(10, "soon#1")
	})
	require.GreaterOrEqual(t, r.Billed("a", 0)[0].StoredByteSeconds, uint64(20_000*59))
}
