package rocketmq_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/host"
)

func TestATransactionalMessageEndsOnce(t *testing.T) {
	q := testrig.QueuesOn(testrig.NewRocketMQCluster(t))
	var kept, dropped, open *pb.EndTransactionRequest
	q.Do(q.Broker(1), func(c *testrig.Client) {
		k := c.GRPC(testrig.GRPCPort)
		k.Route()
		kept, dropped, open = k.Prepare("kept", 0), k.Prepare("dropped", 0), k.Prepare("open", 0)
		for _, id := range []string{kept.TransactionId, "", "-256", "255", "25600"} {
			wrong := &pb.EndTransactionRequest{MessageId: "open", TransactionId: id, Resolution: kept.Resolution}
			assert.Regexp(t, "^INVALID_TRANSACTION_ID", k.End(wrong))
		}
		dropped.Resolution = pb.TransactionResolution_ROLLBACK
		assert.Equal(t, testrig.GRPCOK, k.End(dropped))
		k.Expect(0)
		rivals := host.NewGroup(c.Host, c.Scope)
		for range 4 {
			rivals.Go("commit", func(*host.Scope) error {
				assert.Equal(t, testrig.GRPCOK, c.To(q.Broker(2)).GRPC(testrig.GRPCPort).End(kept))
				return nil
			})
		}
		c.Must(rivals.Wait())
		k.Expect(0, "kept#1")
	})
	q.RestartAll()
	q.Do(q.Broker(2), func(c *testrig.Client) {
		k := c.GRPC(testrig.GRPCPort)
		assert.Equal(t, []string{"open"}, k.Checks(30*time.Second))
		dropped.Resolution = pb.TransactionResolution_COMMIT
		for _, r := range []*pb.EndTransactionRequest{kept, dropped, open} {
			assert.Equal(t, testrig.GRPCOK, k.End(r))
		}
		k.Expect(0, "open#1")
	})
}

func TestAnOpenTransactionIsCheckedOnAnyBrokerAndThenKept(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.GRPC(testrig.GRPCPort)
		k.Route()
		k.Prepare("late", 20)
		k.Prepare("a", 0)
		assert.Empty(t, k.Checks(5*time.Second))
		assert.Equal(t, []string{"a"}, k.Checks(10*time.Second))
		assert.Equal(t, []string{"late"}, k.Checks(13*time.Second))
	})
	for i := range int32(14) {
		r.Do(r.Broker(1+i%2), func(c *testrig.Client) {
			assert.Equal(t, []string{"a", "late"}, c.GRPC(testrig.GRPCPort).Checks(30*time.Second))
		})
	}
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.GRPC(testrig.GRPCPort)
		assert.Empty(t, k.Checks(40*time.Second))
		k.Expect(0)
		k.Topic = &pb.Resource{Name: "TRANS_CHECK_MAX_TIME_TOPIC"}
		assert.Equal(t, testrig.Topic, k.Expect(0, "a#1", "late#1")[0].DeadLetterQueue.GetTopic())
	})
}

func TestOnlyItsTopicsProducersSeeOrEndATransaction(t *testing.T) {
	r := testrig.NewRocketMQTenants(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		r.Keys["nobody"], _ = c.CreateKey("nobody")
		as := func(user string) *testrig.GRPCClient {
			k := c.GRPC(testrig.SignedGRPCPort)
			k.Sign(r.Keys[user], c.Host.Wall())
			return k
		}
		root := c.GRPC(testrig.GRPCPort)
		root.Route()
		assert.Regexp(t, "^FORBIDDEN", as("nobody").End(root.Prepare("root", 0)))
		assert.Empty(t, as("nobody").Checks(8*time.Second))
		as("a").Route()
		ofA := as("a").Prepare("a", 0)
		assert.Regexp(t, "^INVALID_TRANSACTION_ID", as("b").End(ofA))
		assert.Empty(t, as("b").Checks(8*time.Second))
		assert.Equal(t, []string{"a"}, as("a").Checks(30*time.Second))
		assert.Equal(t, testrig.GRPCOK, as("a").End(ofA))
		as("a").Expect(0, "a#1")
		root.Expect(0)
	})
}
