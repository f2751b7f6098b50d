package broker_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
	pb "github.com/weirmq/weir/internal/rocketmqpb"
	"github.com/weirmq/weir/metadata"
)

func TestAConsumerGroupKeepsItsProgressWhenItsFilterChanges(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		one, two := c.rocket(rocketPort), c.to(r.broker(2)).rocket(rocketPort)
		c.topic(wireTopic, 1)
		one.sendAll("a1", "b1", "c1")
		two.filter = " a||b "
		got := two.expect(0, "a1#1", "b1#1")
		assert.Equal(t, rocketOK, one.ack(got[0]))
		assert.Equal(t, rocketOK, one.retry(got[1], 0))
		one.expect(0, "b1#2")
		assert.Regexp(t, "^INVALID_RECEIPT_HANDLE", two.retry(got[1], 0))

		one.group = &pb.Resource{Name: "other"}
		one.expect(0, "a1#1", "b1#1", "c1#1")
		assert.Regexp(t, "^INVALID_RECEIPT_HANDLE", one.ack(got[1]))

		assert.Zero(t, c.altered(alterOfGroup("new", setting("share.auto.offset.reset", "latest"))).ErrorCode)
		one.group = &pb.Resource{Name: "new"}
		one.expect(0)
		two.sendAll("d1")
		one.expect(0, "d1#1")
	})
}

// The leader of a long poll does not learn that its client has gone.
func TestALongPollDropsNothingThatItsFilterRejects(t *testing.T) {
	q := newQueues(t, 1)
	q.do(q.via, func(c *wire) { c.topic(wireTopic, 1) })
	q.queue = bus.Queue{Name: wireTopic, Group: "g", Consumer: true}
	former := q.queue
	former.Filter = bus.Filter{Kind: "rocketmq.tags", Expression: "a"}
	var ready bool
	require.NoError(t, q.w.Do(q.via.m, func(h host.Host, sc *host.Scope) error {
		c := q.via.b.Bus().Authorized(nil)
		h.Go(nil, "poll", func(sc *host.Scope) {
			_ = h.Sleep(sc, 500*time.Millisecond) // until the group exists
			ready = c.Await(sc, former, h.Now().Add(time.Minute))
		})
		return c.CreateGroup(sc, former, 0)
	}))
	q.pass(time.Second)
	q.send(bus.Message{Body: []byte("b"), Headers: []batch.Header{{Key: "weir.rocketmq.tag", Value: []byte("b")}}})
	q.pass(time.Second)
	q.receive(1, time.Minute, "b")
	require.True(t, ready)
}

func TestAMessageGroupWaitsForItsRetriesAndDeadLetters(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		assert.Zero(t, c.altered(alterOfGroup("g", setting("share.delivery.count.limit", "2"))).ErrorCode)
		c.topic(wireTopic, 1)
		k := c.to(r.broker(2)).rocket(rocketPort)
		k.push = true
		k.sendAll("a=1", "a=2", "b=1", "x", "y")
		got := k.expect(0, "a=1#1", "b=1#1", "x#1", "y#1")
		assert.Equal(t, rocketOK, k.retry(got[0], 3))
		k.expect(1)
		assert.Equal(t, rocketOK, k.retry(k.expect(4, "a=1#2")[0], 0))
		k.expect(4, "a=2#1")
		assert.Equal(t, rocketOK, k.statusIn(k.call("ForwardMessageToDeadLetterQueue",
			&pb.ForwardMessageToDeadLetterQueueRequest{Topic: k.topic, Group: k.group, ReceiptHandle: got[2].ReceiptHandle})))
		k.expect(1)

		k.topic, k.push = &pb.Resource{Name: "%DLQ%g"}, false
		for attempt := range 3 { // a group that reads its own dead letters makes no more of them
			count := "#" + string(rune('1'+attempt))
			for _, dead := range k.expect(0, "a=1"+count, "x"+count) {
				assert.Equal(t, wireTopic, dead.DeadLetterQueue.GetTopic())
				assert.Equal(t, rocketOK, k.retry(dead, 0))
			}
		}
	})
}

func TestAPushConsumersLeasesLastAsLongAsItsConnection(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		c.topic(wireTopic, 1)
		k, other := c.rocket(rocketPort), c.to(r.broker(2)).rocket(rocketPort)
		k.push = true
		k.sendAll("kept", "retried")
		assert.Equal(t, rocketOK, k.retry(k.expect(0, "kept#1", "retried#1")[1], 300))
		k.stay(80 * time.Second)
		other.expect(0)
		k.close()
		other.expect(15)
		assert.Equal(t, rocketOK, other.retry(other.expect(20, "kept#2")[0], 0))

		k.expect(0, "kept#3")
		assert.Equal(t, rocketOK, k.statusIn(k.call("NotifyClientTermination", &pb.NotifyClientTerminationRequest{})))
		other.expect(1, "kept#4")
	})
}

func TestMessagesThatNoClientGotAreNotHidden(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		c.topic(wireTopic, 1)
		for _, m := range r.members { // one of them forwards
			k := c.to(m).rocket(rocketPort)
			k.sendAll("late")
			k.timeout = time.Nanosecond // which passes while the lease is written
			k.expect(0)
			k.timeout = 0
			assert.Equal(t, rocketOK, k.ack(k.expect(1, "late#1")[0]))
		}

		k := c.rocket(rocketPort)
		k.sendAll("missed")
		k.push, k.attempt = true, "first"
		k.expect(0, "missed#1")
		k.expect(1, "missed#2")
		k.attempt = "second"
		k.expect(1)

		k.header = map[string]string{"X-Mq-Client-Id": "behind the same proxy"}
		assert.Equal(t, rocketOK, k.statusIn(k.call("NotifyClientTermination", &pb.NotifyClientTerminationRequest{})))
		k.expect(1)
	})
}

func TestATopicGetsADelayedMessageWhenItIsDue(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		c.topic(wireTopic, 2, "max.message.bytes", "2000")
		c.topic("table", 1, "cleanup.policy", "compact")
		k := c.rocket(rocketPort)
		in := func(d time.Duration) func(*pb.Message) {
			return func(m *pb.Message) {
				m.SystemProperties.DeliveryTimestamp = &pb.Time{Seconds: c.h.Wall().Add(d).Unix()}
			}
		}
		assert.Equal(t, rocketOK, k.send("late", in(19*time.Second)))
		assert.Equal(t, rocketOK, k.send("past", in(-time.Hour)))
		assert.Regexp(t, "^ILLEGAL_DELIVERY_TIME", k.send("never", in(8*24*time.Hour)))
		assert.Regexp(t, "^MESSAGE_BODY_TOO_LARGE.*2000", k.send(strings.Repeat("x", 1900), in(time.Minute)))
		k.expect(0, "past#1")
		due := k.expect(20, "late#1")[0].DeliveryTimestamp.Seconds
		assert.InDelta(t, due*1000+500, c.h.Wall().UnixMilli(), 500)
		k.topic = &pb.Resource{Name: "table"}
		assert.Regexp(t, "^BAD_REQUEST.*compacted", k.send("unkeyed", in(time.Minute)))
	})
}

func TestRocketMQRefusals(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k := c.rocket(rocketPort)
		assert.Regexp(t, "^TOPIC_NOT_FOUND", k.send("a"))
		c.topic(wireTopic, 1)
		receive := func(change func(*pb.ReceiveMessageRequest)) proto.Message {
			request := k.receiveRequest(0)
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
			{"QueryRoute", &pb.QueryRouteRequest{Topic: k.topic}, "ILLEGAL_ACCESS_POINT"},
			{"SendMessage", &pb.SendMessageRequest{}, "MESSAGE_CORRUPTED"},
			{"AckMessage", &pb.AckMessageRequest{}, "BAD_REQUEST"},
			{"Telemetry", &pb.TelemetryCommand{Settings: &pb.Settings{ClientType: pb.ClientType_PULL_CONSUMER}}, "UNSUPPORTED"},
			{"EndTransaction", nil, "INVALID_TRANSACTION_ID"}, {"RecallMessage", nil, "UNSUPPORTED"},
			{"SyncLiteSubscription", nil, "UNSUPPORTED"}, {"PullMessage", nil, "UNSUPPORTED"},
			{"Unknown", nil, "this port serves"},
		} {
			assert.Regexp(t, "^"+test.want, k.statusIn(k.call(test.method, test.request)), "%s %v", test.method, test.request)
		}
		for want, wire := range map[string][]byte{
			"BAD_REQUEST: malformed":     {0x0a, 0x05},
			"PAYLOAD_TOO_LARGE.* bytes":  make([]byte, 5<<20),
			"PAYLOAD_TOO_LARGE.* fields": bytes.Repeat([]byte{0x0a, 0}, 100_000),
		} {
			assert.Regexp(t, "^"+want, k.statusIn(k.callRaw("SendMessage", wire)))
		}
		for _, internal := range []string{"__delay", "__consumer_offsets", "%%delay"} {
			k.topic = &pb.Resource{Name: internal}
			assert.Regexp(t, "^(BAD_REQUEST|TOPIC_NOT_FOUND)", k.route())
		}
		k.topic = &pb.Resource{Name: wireTopic}
		for range 30 { // more than the request memory, if any of it leaked
			k.sendAll(strings.Repeat("x", 100<<10))
			k.expect(0, strings.Repeat("x", 20)+"#1")
		}
	})
}

func TestRocketMQSignaturesAndACLs(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		key, _ := c.createKey("alice")
		k := c.rocket(signedRocketPort)
		k.sign(key, c.h.Wall().Add(14*time.Hour)) // the clients write their local time
		assert.Regexp(t, "^FORBIDDEN.*User:alice lacks", k.route())
		c.allow("alice write topic orders")
		assert.Regexp(t, "^TOPIC_NOT_FOUND.*weir topic create orders", k.route())
		c.allow("alice create topic orders")
		assert.Equal(t, rocketOK, k.route())
		k.sendAll("a")
		for _, need := range []string{"read topic orders", "read group g"} {
			assert.Regexp(t, "^FORBIDDEN", k.statusIn(k.call("ReceiveMessage", k.receiveRequest(0))))
			c.allow("alice " + need)
		}
		k.expect(0, "a#1")

		k.sign(key, c.h.Wall().Add(-15*time.Hour))
		assert.Regexp(t, "^UNAUTHORIZED.*clocks", k.route())
		k.sign(accessKey{key.id, "wrong"}, c.h.Wall())
		assert.Regexp(t, "^UNAUTHORIZED.*does not match", k.route())
		k.sign(accessKey{"WEIR", key.secret}, c.h.Wall())
		assert.Regexp(t, "^UNAUTHORIZED.*does not exist", k.route())
		k.header = nil
		assert.Regexp(t, "^UNAUTHORIZED.*weir user key create", k.route(), "a login covers one call")
	})
}

func TestRocketMQNeedsTheFeatureLevel(t *testing.T) {
	r := rocketCluster(t, metadata.LevelTransactions)
	r.do(r.broker(1), func(c *wire) {
		k := c.rocket(rocketPort)
		assert.Contains(t, k.route(), "weir cluster upgrade")
		assert.Contains(t, k.send("a"), "weir cluster upgrade")
		assert.Contains(t, k.statusIn(k.call("ReceiveMessage", k.receiveRequest(0))), "weir cluster upgrade")
	})
}
