package interop

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/weirmq/weir/internal/rocketmqpb"
)

var clientEndpoints = &pb.Endpoints{Scheme: 3, Addresses: []*pb.Address{{Host: "balancer", Port: 8081}}}

// rocketMQ makes a call, and requires that its response, once it is decoded, is valid.
func (l *lifecycle) rocketMQ(method string, req, resp proto.Message, valid func() bool) {
	if l.stopped {
		return
	}
	responses, reply := l.as.rocketMQ.RocketMQ(method, req, 0)
	l.stopped = !l.expect(method, reply)
	if !l.stopped && (proto.Unmarshal(responses[0], resp) != nil || !valid()) {
		l.w.Violated("%s of %v has the response %v", method, req, resp)
	}
}

// rocketMQStartup makes the calls with which a producer and a push consumer start, with the defaults of the manual.
func (l *lifecycle) rocketMQStartup() {
	topic, group := l.rocketMQTopic(), &pb.Resource{Name: l.name}
	routes := func(q *pb.MessageQueue) bool {
		return proto.Equal(q.GetTopic(), topic) && proto.Equal(q.GetBroker().GetEndpoints(), clientEndpoints)
	}
	var route pb.QueryRouteResponse
	findRoute := func() {
		l.rocketMQ("QueryRoute", &pb.QueryRouteRequest{Topic: topic, Endpoints: clientEndpoints}, &route,
			func() bool { return len(route.MessageQueues) > 0 && routes(route.MessageQueues[0]) })
	}
	findRoute()
	var assigned pb.QueryAssignmentResponse
	l.rocketMQ("QueryAssignment", &pb.QueryAssignmentRequest{Topic: topic, Group: group, Endpoints: clientEndpoints},
		&assigned, func() bool { return len(assigned.Assignments) > 0 && routes(assigned.Assignments[0].MessageQueue) })
	var command pb.TelemetryCommand
	producer := &pb.Settings{ClientType: pb.ClientType_PRODUCER, Publishing: &pb.Publishing{}}
	l.rocketMQ("Telemetry", &pb.TelemetryCommand{Settings: producer}, &command,
		func() bool { return command.Settings.GetPublishing().GetMaxBodySize() == 4<<20 })
	consumer := &pb.Settings{ClientType: pb.ClientType_PUSH_CONSUMER, Subscription: &pb.Subscription{Group: group}}
	l.rocketMQ("Telemetry", &pb.TelemetryCommand{Settings: consumer}, &command, func() bool {
		policy := command.Settings.GetBackoffPolicy()
		delays := policy.GetCustomizedBackoff().GetNext()
		return policy.GetMaxAttempts() == 17 && len(delays) > 1 && delays[0].Seconds == 10 && delays[1].Seconds == 30
	})
	var status pb.StatusResponse
	l.rocketMQ("Heartbeat", &pb.HeartbeatRequest{ClientType: pb.ClientType_PUSH_CONSUMER}, &status,
		func() bool { return status.Status.Code == pb.Code_OK })

	topic = &pb.Resource{Name: l.name + "%eu"} // the first client that asks for a topic creates it
	findRoute()
	l.sqs("GetQueueUrl", "", `"QueueName":"$.eu"`)
}

// rocketMQMistakes sends what RocketMQ refuses. No reader of the shared topic may get any of it.
func (l *lifecycle) rocketMQMistakes() {
	type row struct {
		code   pb.Code
		method string
		req    proto.Message
	}
	topic, group := l.rocketMQTopic(), &pb.Resource{Name: l.name}
	send := func(code pb.Code, p *pb.SystemProperties, user ...*pb.Property) row {
		p.MessageId = "id"
		m := &pb.Message{Topic: topic, SystemProperties: p, UserProperties: user}
		return row{code, "SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{m}}}
	}
	receive := func(code pb.Code, size int32, lease int64, filter *pb.FilterExpression) row {
		return row{code, "ReceiveMessage", &pb.ReceiveMessageRequest{
			Group: group, MessageQueue: &pb.MessageQueue{Topic: topic}, BatchSize: size,
			InvisibleDuration: &pb.Time{Seconds: lease}, FilterExpression: filter,
		}}
	}
	far := &pb.Time{Seconds: l.w.Wall().Unix() + messageExpiry}
	for _, r := range some(l, []row{
		{pb.Code_UNSUPPORTED, "PullMessage", &pb.HeartbeatRequest{}},
		{pb.Code_UNSUPPORTED, "Heartbeat", &pb.HeartbeatRequest{ClientType: pb.ClientType_PULL_CONSUMER}},
		{pb.Code_UNRECOGNIZED_CLIENT_TYPE, "Telemetry", &pb.TelemetryCommand{Settings: &pb.Settings{}}},
		{pb.Code_ILLEGAL_TOPIC, "QueryRoute", &pb.QueryRouteRequest{Topic: &pb.Resource{Name: "a.b"}}},
		{pb.Code_ILLEGAL_ACCESS_POINT, "QueryRoute", &pb.QueryRouteRequest{Topic: topic}},
		{pb.Code_ILLEGAL_CONSUMER_GROUP, "QueryAssignment", &pb.QueryAssignmentRequest{Topic: topic}},
		{pb.Code_MESSAGE_CORRUPTED, "SendMessage", &pb.SendMessageRequest{}},
		{pb.Code_ILLEGAL_MESSAGE_ID, "SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{Topic: topic}}}},
		send(pb.Code_UNSUPPORTED, &pb.SystemProperties{MessageType: pb.MessageType_LITE}),
		send(pb.Code_UNSUPPORTED, &pb.SystemProperties{Priority: new(int32(1))}),
		send(pb.Code_ILLEGAL_MESSAGE_TAG, &pb.SystemProperties{Tag: "a|b"}),
		send(pb.Code_ILLEGAL_MESSAGE_KEY, &pb.SystemProperties{Keys: []string{" "}}),
		send(pb.Code_ILLEGAL_MESSAGE_GROUP, &pb.SystemProperties{MessageGroup: strings.Repeat("g", 64)}),
		send(pb.Code_ILLEGAL_DELIVERY_TIME, &pb.SystemProperties{DeliveryTimestamp: far}),
		send(pb.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE, &pb.SystemProperties{MessageGroup: "g", DeliveryTimestamp: far}),
		send(pb.Code_ILLEGAL_MESSAGE_PROPERTY_KEY, &pb.SystemProperties{}, &pb.Property{Key: "weir.a"}),
		send(pb.Code_MESSAGE_PROPERTIES_TOO_LARGE, &pb.SystemProperties{Tag: strings.Repeat("t", 17<<10)}),
		receive(pb.Code_BAD_REQUEST, 0, groupLease, nil),
		receive(pb.Code_ILLEGAL_INVISIBLE_TIME, 1, groupLease-1, nil),
		receive(pb.Code_ILLEGAL_FILTER_EXPRESSION, 1, groupLease, &pb.FilterExpression{Type: pb.FilterType_SQL}),
		receive(pb.Code_ILLEGAL_FILTER_EXPRESSION, 1, groupLease, &pb.FilterExpression{Expression: "||"}),
		{pb.Code_BAD_REQUEST, "AckMessage", &pb.AckMessageRequest{Topic: topic, Group: group}},
	}) {
		if !l.stopped {
			_, reply := l.as.rocketMQ.RocketMQ(r.method, r.req, 0)
			l.requireRefused(fmt.Sprintf("%s of %.300v", r.method, r.req), reply, r.code.String())
		}
	}
}
