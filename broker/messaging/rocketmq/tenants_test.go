package rocketmq_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/broker/usage"
)

func TestRocketMQTenantsWithTheSameNamesAreSeparate(t *testing.T) {
	r := testrig.NewRocketMQTenants(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		assert.Zero(t, c.Alter(testrig.AlterOfGroup("ns.a.g", testrig.Setting("share.delivery.count.limit", "2"))).ErrorCode)
		a, b := c.GRPC(testrig.SignedGRPCPort), c.To(r.Broker(2)).GRPC(testrig.SignedGRPCPort)
		a.Sign(r.Keys["a"], c.Host.Wall())
		b.Sign(r.Keys["b"], c.Host.Wall())
		refused := func(want, status string) {
			assert.Regexp(t, "^"+want, status)
			assert.NotContains(t, status, "ns.")
		}
		assert.Equal(t, testrig.GRPCOK, a.Route())
		refused("TOPIC_NOT_FOUND.*orders", b.Send("b1"))
		assert.Equal(t, testrig.GRPCOK, b.Route())
		a.SendAll("a1")
		b.SendAll("b1")
		a.Push = true
		ofA, ofB := a.Expect(0, "a1#1")[0], b.Expect(0, "b1#1")[0]
		refused("INVALID_RECEIPT_HANDLE.*orders", b.Ack(ofA))
		assert.Equal(t, testrig.GRPCOK, a.Retry(ofA, 0))
		assert.Equal(t, testrig.GRPCOK, b.Retry(ofB, 0))
		assert.Equal(t, testrig.GRPCOK, a.Retry(a.Expect(0, "a1#2")[0], 0))
		a.Expect(2)
		b.Expect(0, "b1#2")

		a.Topic, b.Topic = &pb.Resource{Name: "%DLQ%g"}, &pb.Resource{Name: "%DLQ%g"}
		assert.Equal(t, testrig.Topic, a.Expect(0, "a1#1")[0].DeadLetterQueue.GetTopic())
		refused("TOPIC_NOT_FOUND", b.StatusIn(b.Call("ReceiveMessage", b.ReceiveRequest(0))))
		b.Topic = &pb.Resource{Name: "ns%a%orders"}
		assert.Equal(t, testrig.GRPCOK, b.Route())
		b.Expect(0)

		var statuses string
		for _, name := range []string{"third", "fourth", "fifth"} { // the limit is for each broker
			a.Group = &pb.Resource{Name: name}
			statuses += a.StatusIn(a.Call("ReceiveMessage", a.ReceiveRequest(0)))
		}
		refused(".*FORBIDDEN.*--max-groups", statuses)
		a.Topic = &pb.Resource{Name: "third"}
		refused("FORBIDDEN.*--max-partitions", a.Route())
	})
}

// A proxy may put the calls of several tenants on one connection.
func TestRocketMQIsMeteredAsItsClientCounts(t *testing.T) {
	r := testrig.NewRocketMQTenants(t)
	want := map[string]usage.Counts{}
	r.Do(r.Broker(2), func(c *testrig.Client) {
		k := c.GRPC(testrig.SignedGRPCPort)
		for i, name := range []string{"a", "b"} {
			k.Sign(r.Keys[name], c.Host.Wall())
			k.Used, k.Open = usage.Counts{}, time.Duration(i+1)*12*time.Second
			assert.Regexp(t, "^TOPIC_NOT_FOUND", k.Send("failed"))
			assert.Equal(t, testrig.GRPCOK, k.Route())
			k.SendAll(name, "other")
			assert.Equal(t, testrig.GRPCOK, k.Ack(k.Expect(0, name+"#1", "other#1")[0]))
			k.Expect(3)
			assert.Regexp(t, "^UNSUPPORTED", k.StatusIn(k.Call("PullMessage", nil)))
			settings := &pb.Settings{Publishing: &pb.Publishing{}}
			assert.Equal(t, testrig.GRPCOK, k.StatusIn(k.Call("Telemetry", &pb.TelemetryCommand{Settings: settings})))
			k.Used.ConnectionMs = uint64(k.Open.Milliseconds())
			want[name] = k.Used

			k.Sign(testrig.AccessKey{ID: r.Keys[name].ID, Secret: "wrong"}, c.Host.Wall())
			assert.Regexp(t, "^UNAUTHORIZED", k.Route())
		}
		k.Idle(11 * time.Second)
	})
	r.RequireTraffic("a", want["a"])
	r.RequireTraffic("b", want["b"])
}
