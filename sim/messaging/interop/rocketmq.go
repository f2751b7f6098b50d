package interop

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/sim/check"
)

const (
	rocketMQKey   = "rocketmq.key" // all of a message's keys in a row
	rocketMQHost  = "rocketmq.host"
	rocketMQTrace = "rocketmq.trace"
	// groupLease, in seconds, is the shortest that RocketMQ allows.
	groupLease = 10
)

func (c *Client) rocketMQTopic() *pb.Resource {
	return &pb.Resource{ResourceNamespace: "ignored", Name: c.as.topic}
}

func (c *Client) callRocketMQ(
	method string, req proto.Message, wait time.Duration, allowed ...string,
) ([][]byte, check.Outcome) {
	responses, reply := c.as.rocketMQ.RocketMQ(method, req, wait)
	c.expect(method, reply, allowed...)
	return responses, reply.Outcome
}

func (c *Client) writeRocketMQ(messages []*message) {
	req := &pb.SendMessageRequest{}
	for _, m := range messages {
		out := &pb.Message{Topic: c.rocketMQTopic(), SystemProperties: c.systemPropertiesOf(m), Body: []byte(m.body)}
		for _, name := range m.headerNames() {
			out.UserProperties = append(out.UserProperties, &pb.Property{Key: name, Value: m.headers[name]})
		}
		req.Messages = append(req.Messages, out)
	}
	c.note(check.Unknown, messages...)
	_, outcome := c.callRocketMQ("SendMessage", req, 0)
	c.note(outcome, messages...)
}

// systemPropertiesOf gives a message its properties. One without a key may be delayed.
func (c *Client) systemPropertiesOf(m *message) *pb.SystemProperties {
	c.drawProperties(m, rocketMQHost, rocketMQTrace)
	now := c.w.Wall().Truncate(time.Second)
	p := &pb.SystemProperties{
		MessageId: fmt.Sprint("id-", uint64(m.value)), Tag: pick(c.Rand, selectedTag, "other", ""), MessageGroup: m.key,
		Keys: []string{"order-1;", "user-2;"}[:c.Rand.IntN(3)], MessageType: pb.MessageType_NORMAL,
		BornHost: m.properties[rocketMQHost], TraceContext: m.properties[rocketMQTrace],
		BornTimestamp: &pb.Time{Seconds: now.Unix()}, BodyEncoding: pb.Encoding_IDENTITY,
	}
	if m.key != "" {
		p.MessageType = pb.MessageType_FIFO
	} else if c.oneIn(2) && c.canOutwaitDeliveryTime() {
		p.MessageType, p.DeliveryTimestamp = pb.MessageType_DELAY, &pb.Time{Seconds: now.Unix() + 2}
	}
	setSystemProperties(&m.content, p)
	return p
}

// canOutwaitDeliveryTime reports whether a message with a delivery time becomes due within the run. A broker whose
// clock is behind makes a longer delay of that time, and a queue keeps what is left of a delay when its clock is set.
func (c *Client) canOutwaitDeliveryTime() bool {
	_, behind := c.w.ClockError(c.w.Now())
	return !c.settings.queue || behind < drainQuiet/2
}

func setSystemProperties(m *content, p *pb.SystemProperties) {
	m.set(rocketMQID, p.MessageId)
	m.set(rocketMQTag, p.Tag)
	m.set(rocketMQKey, strings.Join(p.Keys, ""))
	m.set(rocketMQHost, p.BornHost)
	m.set(rocketMQTrace, p.TraceContext)
	setTime := func(property string, t *pb.Time) {
		if t != nil {
			m.set(property, fmt.Sprint(time.Unix(t.Seconds, int64(t.Nanos)).UnixMilli()))
		}
	}
	setTime(rocketMQBorn, p.BornTimestamp)
	setTime(rocketMQDue, p.DeliveryTimestamp)
}

// readRocketMQ receives as a simple or a push consumer. It acknowledges, except for a rare dead letter.
func (c *Client) readRocketMQ(by audience) {
	group, filter := &pb.Resource{Name: sharedName + "-all"}, "*"
	if by == taggedGroup {
		group.Name, filter = sharedName+"-tagged", selectedTag+" || unused"
	}
	push, wait := !c.healed && c.oneIn(4), c.wait(time.Duration(c.Rand.IntN(6)/5)*time.Second)
	responses, _ := c.callRocketMQ("ReceiveMessage", &pb.ReceiveMessageRequest{
		Group: group, MessageQueue: &pb.MessageQueue{Topic: c.rocketMQTopic()}, BatchSize: 32, AutoRenew: push,
		FilterExpression:  &pb.FilterExpression{Type: pb.FilterType_TAG, Expression: filter},
		InvisibleDuration: &pb.Time{Seconds: groupLease}, AttemptId: fmt.Sprint(c.Rand.IntN(2)),
		LongPollingTimeout: &pb.Time{Seconds: int64(wait.Seconds())},
	}, wait)
	ack := &pb.AckMessageRequest{Topic: c.rocketMQTopic(), Group: group}
	for _, encoded := range responses {
		var r pb.ReceiveMessageResponse
		if proto.Unmarshal(encoded, &r) != nil || r.Message == nil {
			continue
		}
		system := r.Message.SystemProperties
		c.received(by, rocketMQ, c.contentOfRocketMQ(r.Message))
		ack.Entries = append(ack.Entries,
			&pb.AckMessageEntry{MessageId: system.MessageId, ReceiptHandle: system.ReceiptHandle})
	}
	// A group is forgotten, with its receipts, after a week that a wrong clock can make pass.
	const forgotten = "INVALID_RECEIPT_HANDLE"
	switch {
	case len(ack.Entries) == 0:
	case push && c.oneIn(4): // it shuts down, which releases its messages
		c.callRocketMQ("NotifyClientTermination", &pb.NotifyClientTerminationRequest{Group: group}, 0)
	case push && c.oneIn(4):
		c.callRocketMQ("ForwardMessageToDeadLetterQueue", &pb.ForwardMessageToDeadLetterQueueRequest{
			Topic: ack.Topic, Group: group, ReceiptHandle: ack.Entries[0].ReceiptHandle,
		}, 0, forgotten)
	default:
		c.callRocketMQ("AckMessage", ack, 0, forgotten)
	}
}

func (c *Client) contentOfRocketMQ(m *pb.Message) content {
	system := m.SystemProperties
	got := newContent(string(m.Body), system.MessageGroup)
	setSystemProperties(&got, system)
	for _, p := range m.UserProperties {
		got.headers[p.Key] += p.Value // so that a repeated one shows
	}
	if !strings.EqualFold(system.BodyDigest.GetChecksum(), md5Hex(got.body)) || m.Topic.GetName() != c.as.topic {
		c.w.Violated("a RocketMQ message of %s has the wrong digest or topic: %v", c.as.stored(), m)
	}
	return got
}
