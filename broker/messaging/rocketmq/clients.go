package rocketmq

import (
	"cmp"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker/internal/frontend/metering"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/host"
)

const (
	// assignments is how many receives a push consumer has in progress for each topic. Each waits for a WAL write, and
	// each serves all partitions.
	assignments = 4
	// pushBatch is how many messages it asks for in each.
	pushBatch = 32
	// endpointsBytesMax bounds the addresses of a client, which routes repeat.
	endpointsBytesMax = 16 << 10
)

// retryDelays are RocketMQ's, for a push consumer's first retry and the following.
var retryDelays = []time.Duration{
	10 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute, 3 * time.Minute, 4 * time.Minute, 5 * time.Minute,
	6 * time.Minute, 7 * time.Minute, 8 * time.Minute, 9 * time.Minute, 10 * time.Minute, 20 * time.Minute,
	30 * time.Minute, time.Hour, 2 * time.Hour,
}

// messageQueue returns a message queue, which clients take for one part of a topic. In weir each stands for the whole
// topic. Its addresses are those that the client was configured with, which work through load balancers and let it fail
// over.
func messageQueue(topic *pb.Resource, id int32, endpoints *pb.Endpoints) *pb.MessageQueue {
	return &pb.MessageQueue{
		Topic: &pb.Resource{ResourceNamespace: topic.ResourceNamespace, Name: topic.Name}, Id: id,
		Permission: pb.Permission_READ_WRITE, Broker: &pb.Broker{Name: "weir", Endpoints: endpoints},
		AcceptMessageTypes: []pb.MessageType{
			pb.MessageType_NORMAL, pb.MessageType_FIFO, pb.MessageType_DELAY, pb.MessageType_TRANSACTION,
		},
	}
}

// route checks a request for the message queues of a topic.
func (k *call) route(topic *pb.Resource, endpoints *pb.Endpoints) error {
	name, err := topicOf(topic)
	if err != nil {
		return err
	}
	if len(endpoints.GetAddresses()) == 0 || proto.Size(endpoints) > endpointsBytesMax {
		return refuse(pb.Code_ILLEGAL_ACCESS_POINT, "the request must have the client's endpoints, in at most %d bytes",
			endpointsBytesMax)
	}
	err = k.queues.EnsureTopic(k.sc, name)
	if errors.Is(err, bus.ErrNotFound) {
		return refuse(pb.Code_TOPIC_NOT_FOUND, "the topic %s does not exist; create it with weir topic create %s",
			topic.Name, name)
	}
	return err
}

func (k *call) queryRoute(r *pb.QueryRouteRequest) (proto.Message, error) {
	if err := k.route(r.Topic, r.Endpoints); err != nil {
		return nil, err
	}
	queues := []*pb.MessageQueue{messageQueue(r.Topic, 0, r.Endpoints)}
	return &pb.QueryRouteResponse{Status: statusOf(nil), MessageQueues: queues}, nil
}

func (k *call) queryAssignment(r *pb.QueryAssignmentRequest) (proto.Message, error) {
	if _, err := queueOf(r.Topic, r.Group); err != nil {
		return nil, err
	}
	if err := k.route(r.Topic, r.Endpoints); err != nil {
		return nil, err
	}
	response := &pb.QueryAssignmentResponse{Status: statusOf(nil)}
	for id := range int32(assignments) {
		queue := messageQueue(r.Topic, id, r.Endpoints)
		response.Assignments = append(response.Assignments, &pb.Assignment{MessageQueue: queue})
	}
	return response, nil
}

func checkClientType(t pb.ClientType) error {
	switch t {
	case pb.ClientType_PULL_CONSUMER:
		return unsupported("pull consumers")
	case pb.ClientType_LITE_PUSH_CONSUMER, pb.ClientType_LITE_SIMPLE_CONSUMER:
		return unsupported("lite topics")
	}
	return nil
}

func (k *call) heartbeat(r *pb.HeartbeatRequest) (proto.Message, error) {
	k.client.ChargeRequest(0)
	return &pb.StatusResponse{Status: statusOf(nil)}, checkClientType(r.ClientType)
}

// telemetry responds to each of a client's settings with the broker's, until either of them stops. A tenant
// pays for that time: each client keeps one such call open, whatever connection a proxy puts it on.
func (k *call) telemetry() error {
	var tab metering.Tab
	k.gateway.Meter.Open(&tab, k.client.Namespace.Name())
	defer k.gateway.Meter.Close(&tab)
	// The stream is signed once. A client whose key was replaced must open another, or it would get no more checks.
	unwatch := k.client.Watch("Telemetry", func(*host.Scope, error) { k.nc.Dismiss() })
	defer unwatch()
	out := &commands{call: k}
	out.writing.Init(k.h, 1)
	defer out.close()
	for {
		var command pb.TelemetryCommand
		err := k.read(&command, nextRequest)
		if errors.Is(err, errNoRequest) {
			return nil
		}
		if err != nil {
			return err
		}
		k.client.ChargeRequest(0)
		k.release()
		if err := k.respondToSettings(out, command.Settings); err != nil {
			return err
		}
		k.bill() // the call may last for months
	}
}

func (k *call) respondToSettings(out *commands, own *pb.Settings) error {
	if own == nil { // the client responds to a command that weir never sends
		return nil
	}
	settings, err := k.settingsFor(own)
	if err != nil {
		return err
	}
	if err := out.send(k.sc, &pb.TelemetryCommand{Settings: settings}); err != nil {
		return err
	}
	return out.listen(own.Publishing.GetTopics())
}

// settingsFor returns the broker's settings for a client. It never tells a consumer to keep FIFO order by itself. The
// consumer group delivers a message group's next message only when the previous one is finished, so retries survive the
// consumer.
func (k *call) settingsFor(own *pb.Settings) (*pb.Settings, error) {
	if err := checkClientType(own.ClientType); err != nil {
		return nil, err
	}
	settings := &pb.Settings{ClientType: own.ClientType, Metric: &pb.Metric{}}
	if own.Publishing != nil {
		settings.Publishing = &pb.Publishing{MaxBodySize: bus.TopicBodyMax, ValidateMessageType: true}
		settings.BackoffPolicy = &pb.RetryPolicy{MaxAttempts: 3, ExponentialBackoff: &pb.ExponentialBackoff{
			Initial: timeOf(10), Max: timeOf(1000), Multiplier: 2,
		}}
		return settings, nil
	}
	if own.Subscription == nil {
		return nil, refuse(pb.Code_UNRECOGNIZED_CLIENT_TYPE, "the settings are neither a producer's nor a consumer's")
	}
	group, err := groupOf(own.Subscription.Group)
	if err != nil {
		return nil, err
	}
	settings.BackoffPolicy = retryPolicy(k.queues.GroupRules(group))
	settings.Subscription = &pb.Subscription{
		Group: own.Subscription.Group, ReceiveBatchSize: pushBatch, LongPollingTimeout: timeOf(pollMax.Milliseconds()),
	}
	return settings, nil
}

// retryPolicy returns a push consumer's delay after each failed attempt. After the last attempt the message is a dead
// letter, so that delay is short. One more delay follows for a group that reads its own dead letters, which has no last
// attempt.
func retryPolicy(rules bus.GroupRules) *pb.RetryPolicy {
	backoff := &pb.CustomizedBackoff{}
	for i := range int(rules.MaxReceives) + 1 {
		delay := cmp.Or(rules.RetryAfter, retryDelays[min(i, len(retryDelays)-1)])
		if i == int(rules.MaxReceives)-1 {
			delay = time.Second
		}
		backoff.Next = append(backoff.Next, timeOf(delay.Milliseconds()))
	}
	return &pb.RetryPolicy{MaxAttempts: rules.MaxReceives, CustomizedBackoff: backoff}
}
