package rocketmq_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/host"
)

func TestAConsumerGroupKeepsItsProgressWhenItsFilterChanges(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		one, two := c.GRPC(testrig.GRPCPort), c.To(r.Broker(2)).GRPC(testrig.GRPCPort)
		c.CreateTopic(testrig.Topic, 1)
		one.SendAll("a1", "b1", "c1")
		two.Filter = " a||b "
		got := two.Expect(0, "a1#1", "b1#1")
		assert.Equal(t, testrig.GRPCOK, one.Ack(got[0]))
		assert.Equal(t, testrig.GRPCOK, one.Retry(got[1], 0))
		one.Expect(0, "b1#2")
		assert.Regexp(t, "^INVALID_RECEIPT_HANDLE", two.Retry(got[1], 0))

		one.Group = &pb.Resource{Name: "other"}
		one.Expect(0, "a1#1", "b1#1", "c1#1")
		assert.Regexp(t, "^INVALID_RECEIPT_HANDLE", one.Ack(got[1]))

		assert.Zero(t, c.Alter(testrig.AlterOfGroup("new", testrig.Setting("share.auto.offset.reset", "latest"))).ErrorCode)
		one.Group = &pb.Resource{Name: "new"}
		one.Expect(0)
		two.SendAll("d1")
		one.Expect(0, "d1#1")
	})
}

// The leader of a long poll does not learn that its client has gone.
func TestALongPollDropsNothingThatItsFilterRejects(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(testrig.Topic, 1) })
	q.Queue = bus.Queue{Name: testrig.Topic, Group: "g", Consumer: true}
	former := q.Queue
	former.Filter = bus.Filter{Kind: "rocketmq.tags", Expression: "a"}
	var ready bool
	require.NoError(t, q.World.Do(q.Via.Machine, func(h host.Host, sc *host.Scope) error {
		c := q.Via.Bus().Authorized(nil)
		h.Go(nil, "poll", func(sc *host.Scope) {
			_ = h.Sleep(sc, 500*time.Millisecond) // until the group exists
			ready = c.Await(sc, former, h.Now().Add(time.Minute))
		})
		return c.CreateGroup(sc, former, 0)
	}))
	q.Pass(time.Second)
	q.Send(bus.Message{Body: []byte("b"), Headers: []batch.Header{{Key: "weir.rocketmq.tag", Value: []byte("b")}}})
	q.Pass(time.Second)
	q.Receive(1, time.Minute, "b")
	require.True(t, ready)
}

func TestAMessageGroupWaitsForItsRetriesAndDeadLetters(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		assert.Zero(t, c.Alter(testrig.AlterOfGroup("g", testrig.Setting("share.delivery.count.limit", "2"))).ErrorCode)
		c.CreateTopic(testrig.Topic, 1)
		k := c.To(r.Broker(2)).GRPC(testrig.GRPCPort)
		k.Push = true
		k.SendAll("a=1", "a=2", "b=1", "x", "y")
		got := k.Expect(0, "a=1#1", "b=1#1", "x#1", "y#1")
		assert.Equal(t, testrig.GRPCOK, k.Retry(got[0], 3))
		k.Expect(1)
		assert.Equal(t, testrig.GRPCOK, k.Retry(k.Expect(4, "a=1#2")[0], 0))
		k.Expect(4, "a=2#1")
		assert.Equal(t, testrig.GRPCOK, k.StatusIn(k.Call("ForwardMessageToDeadLetterQueue",
			&pb.ForwardMessageToDeadLetterQueueRequest{Topic: k.Topic, Group: k.Group, ReceiptHandle: got[2].ReceiptHandle})))
		k.Expect(1)

		k.Topic, k.Push = &pb.Resource{Name: "%DLQ%g"}, false
		for attempt := range 3 { // a group that reads its own dead letters makes no more of them
			count := "#" + string(rune('1'+attempt))
			for _, dead := range k.Expect(0, "a=1"+count, "x"+count) {
				assert.Equal(t, testrig.Topic, dead.DeadLetterQueue.GetTopic())
				assert.Equal(t, testrig.GRPCOK, k.Retry(dead, 0))
			}
		}
	})
}

func TestAPushConsumersLeasesLastAsLongAsItsConnection(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		c.CreateTopic(testrig.Topic, 1)
		k, other := c.GRPC(testrig.GRPCPort), c.To(r.Broker(2)).GRPC(testrig.GRPCPort)
		k.Push = true
		k.SendAll("kept", "retried")
		assert.Equal(t, testrig.GRPCOK, k.Retry(k.Expect(0, "kept#1", "retried#1")[1], 300))
		k.Stay(80 * time.Second)
		other.Expect(0)
		k.Close()
		other.Expect(15)
		assert.Equal(t, testrig.GRPCOK, other.Retry(other.Expect(20, "kept#2")[0], 0))

		k.Expect(0, "kept#3")
		assert.Equal(t, testrig.GRPCOK, k.StatusIn(k.Call("NotifyClientTermination", &pb.NotifyClientTerminationRequest{})))
		other.Expect(1, "kept#4")
	})
}

func TestMessagesThatNoClientGotAreNotHidden(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		c.CreateTopic(testrig.Topic, 1)
		for _, m := range r.Nodes { // one of them forwards
			k := c.To(m).GRPC(testrig.GRPCPort)
			k.SendAll("late")
			k.Timeout = time.Nanosecond // which passes while the lease is written
			k.Expect(0)
			k.Timeout = 0
			assert.Equal(t, testrig.GRPCOK, k.Ack(k.Expect(1, "late#1")[0]))
		}

		k := c.GRPC(testrig.GRPCPort)
		k.SendAll("missed")
		k.Push, k.Attempt = true, "first"
		k.Expect(0, "missed#1")
		k.Expect(1, "missed#2")
		k.Attempt = "second"
		k.Expect(1)

		k.Header = map[string]string{"X-Mq-Client-Id": "behind the same proxy"}
		assert.Equal(t, testrig.GRPCOK, k.StatusIn(k.Call("NotifyClientTermination", &pb.NotifyClientTerminationRequest{})))
		k.Expect(1)
	})
}

func TestATopicGetsADelayedMessageWhenItIsDue(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		c.CreateTopic(testrig.Topic, 2, "max.message.bytes", "2000")
		c.CreateTopic("table", 1, "cleanup.policy", "compact")
		k := c.GRPC(testrig.GRPCPort)
		in := func(d time.Duration) func(*pb.Message) {
			return func(m *pb.Message) {
				m.SystemProperties.DeliveryTimestamp = &pb.Time{Seconds: c.Host.Wall().Add(d).Unix()}
			}
		}
		assert.Equal(t, testrig.GRPCOK, k.Send("late", in(19*time.Second)))
		assert.Equal(t, testrig.GRPCOK, k.Send("past", in(-time.Hour)))
		assert.Regexp(t, "^ILLEGAL_DELIVERY_TIME", k.Send("never", in(8*24*time.Hour)))
		assert.Regexp(t, "^MESSAGE_BODY_TOO_LARGE.*2000", k.Send(strings.Repeat("x", 1900), in(time.Minute)))
		k.Expect(0, "past#1")
		due := k.Expect(20, "late#1")[0].DeliveryTimestamp.Seconds
		assert.InDelta(t, due*1000+500, c.Host.Wall().UnixMilli(), 500)
		k.Topic = &pb.Resource{Name: "table"}
		assert.Regexp(t, "^BAD_REQUEST.*compacted", k.Send("unkeyed", in(time.Minute)))
	})
}

func TestRocketMQRefusals(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.GRPC(testrig.GRPCPort)
		assert.Regexp(t, "^TOPIC_NOT_FOUND", k.Send("a"))
		c.CreateTopic(testrig.Topic, 1)
		receive := func(change func(*pb.ReceiveMessageRequest)) proto.Message {
			request := k.ReceiveRequest(0)
			change(request)
			return request
		}
		type request = pb.ReceiveMessageRequest
		for _, test := range []struct {
			method  string
			request proto.Message
			want    string
		}{
			{"ReceiveMessage", receive(func(r *request) { r.FilterExpression.Type = pb.FilterType_SQL }), "ILLEGAL_FILTER"},
			{"ReceiveMessage", receive(func(r *request) { r.FilterExpression.Expression = "||" }), "ILLEGAL_FILTER"},
			{"ReceiveMessage", receive(func(r *request) { r.InvisibleDuration.Seconds = 9 }), "ILLEGAL_INVISIBLE"},
			{"ReceiveMessage", receive(func(r *request) { r.InvisibleDuration.Seconds = 1 << 62 }), "ILLEGAL_INVISIBLE"},
			{"ReceiveMessage", receive(func(r *request) { r.BatchSize = 0 }), "BAD_REQUEST"},
			{"ReceiveMessage", receive(func(r *request) { r.Group = &pb.Resource{Name: "a b"} }), "ILLEGAL_CONSUMER_GROUP"},
			{"ReceiveMessage", receive(func(r *request) { r.MessageQueue = nil }), "ILLEGAL_TOPIC"},
			{"QueryRoute", &pb.QueryRouteRequest{Topic: k.Topic}, "ILLEGAL_ACCESS_POINT"},
			{"SendMessage", &pb.SendMessageRequest{}, "MESSAGE_CORRUPTED"},
			{"AckMessage", &pb.AckMessageRequest{}, "BAD_REQUEST"},
			{"Telemetry", &pb.TelemetryCommand{Settings: &pb.Settings{ClientType: pb.ClientType_PULL_CONSUMER}}, "UNSUPPORTED"},
			{"EndTransaction", nil, "INVALID_TRANSACTION_ID"}, {"RecallMessage", nil, "UNSUPPORTED"},
			{"SyncLiteSubscription", nil, "UNSUPPORTED"}, {"PullMessage", nil, "UNSUPPORTED"},
			{"Unknown", nil, "this port serves"},
		} {
			assert.Regexp(t, "^"+test.want, k.StatusIn(k.Call(test.method, test.request)), "%s %v", test.method, test.request)
		}
		for want, wire := range map[string][]byte{
			"BAD_REQUEST: malformed":     {0x0a, 0x05},
			"PAYLOAD_TOO_LARGE.* bytes":  make([]byte, 5<<20),
			"PAYLOAD_TOO_LARGE.* fields": bytes.Repeat([]byte{0x0a, 0}, 100_000),
		} {
			assert.Regexp(t, "^"+want, k.StatusIn(k.CallRaw("SendMessage", wire)))
		}
		for _, internal := range []string{"__delay", "__consumer_offsets", "%%delay"} {
			k.Topic = &pb.Resource{Name: internal}
			assert.Regexp(t, "^(BAD_REQUEST|TOPIC_NOT_FOUND)", k.Route())
		}
		k.Topic = &pb.Resource{Name: testrig.Topic}
		for range 30 { // more than the request memory, if any of it leaked
			k.SendAll(strings.Repeat("x", 100<<10))
			k.Expect(0, strings.Repeat("x", 20)+"#1")
		}
	})
}

func TestRocketMQSignaturesAndACLs(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		key, _ := c.CreateKey("alice")
		k := c.GRPC(testrig.SignedGRPCPort)
		k.Sign(key, c.Host.Wall().Add(14*time.Hour)) // the clients write their local time
		assert.Regexp(t, "^FORBIDDEN.*User:alice lacks", k.Route())
		c.Allow("alice write topic orders")
		assert.Regexp(t, "^TOPIC_NOT_FOUND.*weir topic create orders", k.Route())
		c.Allow("alice create topic orders")
		assert.Equal(t, testrig.GRPCOK, k.Route())
		k.SendAll("a")
		for _, need := range []string{"read topic orders", "read group g"} {
			assert.Regexp(t, "^FORBIDDEN", k.StatusIn(k.Call("ReceiveMessage", k.ReceiveRequest(0))))
			c.Allow("alice " + need)
		}
		k.Expect(0, "a#1")

		k.Sign(key, c.Host.Wall().Add(-15*time.Hour))
		assert.Regexp(t, "^UNAUTHORIZED.*clocks", k.Route())
		k.Sign(testrig.AccessKey{ID: key.ID, Secret: "wrong"}, c.Host.Wall())
		assert.Regexp(t, "^UNAUTHORIZED.*does not match", k.Route())
		k.Sign(testrig.AccessKey{ID: "WEIR", Secret: key.Secret}, c.Host.Wall())
		assert.Regexp(t, "^UNAUTHORIZED.*does not exist", k.Route())
		k.Header = nil
		assert.Regexp(t, "^UNAUTHORIZED.*weir user key create", k.Route(), "a login covers one call")
	})
}
