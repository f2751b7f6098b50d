package queueclient

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
)

// RocketMQ's clients send to GroupTopic. Each consumer group is a queue of the history, which gets the messages that
// its filter selects.
const (
	GroupTopic = "q-groups"
	// GroupRetried reads all of it, and its share.delivery.count.limit must be GroupAttempts.
	GroupRetried  = "retried"
	GroupAttempts = 2
	groupTagged   = "tagged"
	groupDead     = "dead" // reads the dead letters of GroupRetried
)

// The work of the groups that the checker cannot tell from that of other queues.
const (
	WorkGroupFiltered    = "messages outside a consumer group's filter"
	WorkGroupDelayed     = "delayed messages delivered to a consumer group"
	WorkGroupDeadLetters = "dead letters of a consumer group"
)

const (
	// groupLease is the shortest that RocketMQ allows, and pushLease how long a broker hides a push consumer's message
	// at least. Both are seconds.
	groupLease, pushLease = 10, 30
)

// AddGroups adds the consumer groups, once a Kafka client has configured GroupRetried and then created GroupTopic.
// Delayed messages are dated by trueWall, because no checker allows for a wrong clock on a client's machine.
func (r *Run) AddGroups(trueWall func() time.Time) {
	r.trueWall = trueWall
	for _, q := range []msgcheck.Queue{
		{Name: GroupRetried, Keyed: true, DeadLetter: groupDead, MaxReceives: GroupAttempts},
		{Name: groupTagged, Keyed: true}, {Name: groupDead},
	} {
		r.history.Queues = append(r.history.Queues, q)
		r.groups = append(r.groups, &queue{Queue: q, created: true, group: true})
	}
}

// HasGroups reports whether AddGroups was called.
func (r *Run) HasGroups() bool { return len(r.groups) > 0 }

// quietMax is drainQuiet, and the longer leases of groups if the run has them.
func (r *Run) quietMax() time.Duration {
	if r.HasGroups() {
		return drainQuiet + pushLease*time.Second
	}
	return drainQuiet
}

// grpc makes a call, and returns its messages. Each begins with a status.
func (c *Client) grpc(method string, request proto.Message, wait time.Duration) ([][]byte, result) {
	if time.Duration(c.w.Now()-c.sentAt) > simgrpc.SilenceMax-time.Second { // a real client would have answered pings
		c.Close()
	}
	if !c.connect(RocketMQPort) {
		return nil, notDone
	}
	c.conn.StartRequest(wait)
	wire, _ := proto.Marshal(request) // its strings are UTF-8
	c.sentAt = c.w.Now()
	response, err := simgrpc.Do(c.conn.Conn, simgrpc.Request{
		Method: "/apache.rocketmq.v2.MessagingService/" + method, Header: c.grpcHeader(), Message: wire, Open: wait,
	})
	const grpcUnavailable = 14 // an isolated broker sends it before it closes the connection
	if err == nil && response.Code == grpcUnavailable && len(response.Messages) == 0 {
		err = errors.New(response.Message)
	}
	if err != nil {
		c.leave()
		return nil, unknown
	}
	if code, text, found := strings.Cut(response.Message, ": "); found && method == "Telemetry" { // its way to refuse
		status, _ := proto.Marshal(&pb.StatusResponse{Status: &pb.Status{Code: pb.Code(pb.Code_value[code]), Message: text}})
		response.Messages = [][]byte{status}
	}
	var first pb.StatusResponse
	if len(response.Messages) == 0 || proto.Unmarshal(response.Messages[0], &first) != nil {
		c.w.Fail("%s has the response %+v", method, response)
		return nil, unknown
	}
	code := first.Status.GetCode()
	if code == pb.Code_MESSAGE_NOT_FOUND {
		code = pb.Code_OK
	}
	switch {
	case code == pb.Code_OK:
		return response.Messages, succeeded
	case code > pb.Code_MULTIPLE_RESULTS && code < pb.Code_INTERNAL_SERVER_ERROR, code == pb.Code_UNSUPPORTED:
		return nil, result{check.Failed, code.String(), first.Status.Message}
	}
	c.broker++
	return nil, unknown
}

// SendToGroups sends a normal, FIFO or delayed message with some tag. It makes one attempt.
func (c *Client) SendToGroups() {
	c.roam()
	m := message{value: c.NextValue()}
	system := &pb.SystemProperties{MessageId: fmt.Sprint(m.value), Tag: pick(c.Rand, "a", "b", "c", "")}
	if n := c.Rand.IntN(5); n < 3 {
		m.key = pick(c.Rand, "x", "x", "y")
		system.MessageGroup = m.key
	} else if n == 3 {
		m.delay = time.Duration(1+c.Rand.IntN(5)) * time.Second
		due := c.trueWall().Add(m.delay)
		system.DeliveryTimestamp = &pb.Time{Seconds: due.Unix(), Nanos: int32(due.Nanosecond())}
	}
	sends := []int{c.beginSends(GroupRetried, []message{m})}
	if system.Tag == "a" || system.Tag == "b" {
		sends = append(sends, c.beginSends(groupTagged, []message{m}))
	} else {
		c.w.Count(WorkGroupFiltered)
	}
	_, res := c.grpc("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{
		Topic: &pb.Resource{Name: GroupTopic}, SystemProperties: system, Body: []byte(c.Body(m.value, c.Rand.IntN(200))),
	}}}, 0)
	for _, i := range sends {
		c.endSend(i, res.Outcome)
	}
	c.expect("sending to "+GroupTopic, res)
}

// ReceiveInGroup receives as a simple or a push consumer, and acknowledges, retries or abandons each message.
func (c *Client) ReceiveInGroup() {
	c.roam()
	q := c.queue(pick(c.Rand, GroupRetried, GroupRetried, GroupRetried, groupTagged, groupTagged, groupDead))
	deliveries, _ := c.receiveInGroup(q, pick(c.Rand, 1, 3, batchMax), c.oneIn(3), c.Rand.IntN(4)/3)
	for _, d := range deliveries {
		switch n := c.Rand.IntN(40); {
		case n < 6 || n < 18 && q.Name == GroupRetried:
			c.hide(q, d, pick(c.Rand, 0, 0, 1, 2))
		case n < 39:
			c.delete(q, d)
		}
	}
}

func (q *queue) resources() (topic, group *pb.Resource) {
	topic, group = &pb.Resource{Name: GroupTopic}, &pb.Resource{Name: q.Name}
	if q.Name == groupDead {
		topic.Name = "%DLQ%" + GroupRetried
	}
	return topic, group
}

// receiveInGroup is receive for a group. Its filter is spelled in several ways, none of which may start it anew.
func (c *Client) receiveInGroup(q *queue, limit int, push bool, wait int) (deliveries []int, ok bool) {
	topic, group := q.resources()
	filter, lease := pick(c.Rand, "", "*"), groupLease
	if q.Name == groupTagged {
		filter = pick(c.Rand, "a||b", "b || a", "a || b || unused")
	}
	expression := &pb.FilterExpression{Expression: filter}
	if filter == "b || a" {
		expression = &pb.FilterExpression{Type: pb.FilterType_SQL, Expression: "TAGS = 'b' OR NOT (TAGS IN ('b', 'c'))"}
	}
	if push {
		lease = pushLease
	}
	call := c.now()
	responses, res := c.grpc("ReceiveMessage", &pb.ReceiveMessageRequest{
		Group: group, MessageQueue: &pb.MessageQueue{Topic: topic}, BatchSize: int32(limit), AutoRenew: push,
		FilterExpression:  expression,
		InvisibleDuration: &pb.Time{Seconds: groupLease}, LongPollingTimeout: &pb.Time{Seconds: int64(wait)},
	}, time.Duration(wait)*time.Second)
	if q.Name == groupDead && res.code == pb.Code_TOPIC_NOT_FOUND.String() {
		return nil, true // there has been no dead letter yet
	}
	c.requests++
	var keys []string
	for _, wire := range responses {
		var r pb.ReceiveMessageResponse
		if proto.Unmarshal(wire, &r) != nil || r.Message == nil {
			continue
		}
		system := r.Message.SystemProperties
		if key := system.MessageGroup; push && key != "" && slices.Contains(keys, key) {
			c.w.Fail("a push consumer of %s got two messages of the message group %s at once", q.Name, key)
		}
		keys, deliveries = append(keys, system.MessageGroup), append(deliveries, len(c.receipts))
		c.record(q, r.Message, msgcheck.QueueDelivery{Lease: int64(lease) * int64(time.Second), Call: call})
	}
	return deliveries, c.expect("receiving in "+q.Name, res)
}

// record completes a delivery, and adds it to the history.
func (c *Client) record(q *queue, m *pb.Message, d msgcheck.QueueDelivery) {
	system := m.SystemProperties
	v, known := c.ValueIn(m.Body)
	if !known || (q.Name == groupDead) != strings.HasPrefix(system.DeadLetterQueue.GetTopic(), GroupTopic) {
		c.w.Fail("%s delivered %v, which nobody sent there", q.Name, m)
	}
	if q.Name == groupDead {
		c.w.Count(WorkGroupDeadLetters)
	} else if system.DeliveryTimestamp != nil {
		c.w.Count(WorkGroupDelayed)
	}
	d.Queue, d.Value, d.ID, d.Count = q.Name, v, system.MessageId, int(system.DeliveryAttempt)
	d.Request, d.Return = c.requests, c.now()
	c.receipts, c.history.Deliveries = append(c.receipts, system.ReceiptHandle), append(c.history.Deliveries, d)
}

// settleInGroup is settle for a group.
func (c *Client) settleInGroup(q *queue, hide *int, delivery int) bool {
	topic, group := q.resources()
	handle, i := c.receipts[delivery], len(c.history.Acks)
	ack := msgcheck.QueueAck{Queue: q.Name, Delivery: delivery, Delete: hide == nil, Outcome: check.Unknown, Call: c.now(),
		Return: check.NoReturn}
	method, request := "AckMessage", proto.Message(&pb.AckMessageRequest{
		Topic: topic, Group: group, Entries: []*pb.AckMessageEntry{{ReceiptHandle: handle}},
	})
	var allowed []string
	if hide != nil {
		ack.Hide = int64(*hide) * int64(time.Second)
		method, request = "ChangeInvisibleDuration", &pb.ChangeInvisibleDurationRequest{
			Topic: topic, Group: group, ReceiptHandle: handle, InvisibleDuration: &pb.Time{Seconds: int64(*hide)},
		}
	}
	if hide != nil || q != c.queueOf(delivery) {
		allowed = append(allowed, pb.Code_INVALID_RECEIPT_HANDLE.String())
	}
	c.history.Acks = append(c.history.Acks, ack)
	_, res := c.grpc(method, request, 0)
	c.history.Acks[i].Outcome, c.history.Acks[i].Return = res.Outcome, c.ended(res.Outcome)
	return c.expect(method+" in "+q.Name, res, allowed...)
}
