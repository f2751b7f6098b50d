package rocketmq

import (
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/longtimer"
)

// The limits of a message are RocketMQ's, except for delayMax, which is a day there.
const (
	propertiesMax, propertyBytesMax = 128, 16 << 10
	messageGroupBytesMax            = 63
	delayMax                        = 7 * 24 * time.Hour
	// systemBytesMax bounds what RocketMQ does not: the id, the host and the trace context together.
	systemBytesMax = 8 << 10
)

func (k *call) sendMessage(r *pb.SendMessageRequest) (proto.Message, error) {
	if len(r.Messages) == 0 {
		return nil, refuse(pb.Code_MESSAGE_CORRUPTED, "the request has no message")
	}
	topic, err := topicOf(r.Messages[0].Topic)
	if err != nil {
		return nil, err
	}
	messages := make([]bus.Message, len(r.Messages))
	for i, m := range r.Messages {
		if m.Topic.GetName() != r.Messages[0].Topic.Name {
			return nil, refuse(pb.Code_MESSAGE_CORRUPTED, "the messages of a request must have one topic")
		}
		if messages[i], err = outgoing(m, k.h.Wall().UnixMilli()); err != nil {
			return nil, err
		}
	}
	k.nc.Flow.Published()
	defer k.nc.Flow.Acknowledged(1)
	// Not the call's scope: the messages are in memory until they are stored, even if their client has given up.
	sc, cancel := k.gateway.Supervisor.Root.Child(longtimer.RocketMQCall.Deadline(k.h, callMax))
	defer cancel()
	if slices.ContainsFunc(r.Messages, isTransactional) {
		if len(messages) > 1 {
			return nil, unsupported("transactional messages in a batch")
		}
		return k.sendHalf(sc, topic, r.Messages[0].SystemProperties, &messages[0])
	}
	results, err := k.queues.Send(sc, topic, messages)
	if err != nil {
		return nil, err
	}
	response, statuses := &pb.SendMessageResponse{}, make([]*pb.Status, len(results))
	for i, sent := range results {
		statuses[i] = k.outcome(sent.Err)
		response.Entries = append(response.Entries, &pb.SendResultEntry{
			Status: statuses[i], MessageId: r.Messages[i].SystemProperties.MessageId, Offset: max(sent.Offset, 0),
		})
		if sent.Err == nil {
			k.nc.Counters.MessagesIn.Add(1)
		}
	}
	response.Status = overall(statuses)
	return response, nil
}

// outcome returns the status of an entry of a request.
func (k *call) outcome(err error) *pb.Status {
	if err != nil {
		return k.failed(err)
	}
	return statusOf(nil)
}

// outgoing checks a message and returns it as it is stored. now is in Unix milliseconds.
func outgoing(m *pb.Message, now int64) (out bus.Message, _ error) {
	if err := checkSystem(m.SystemProperties); err != nil {
		return out, err
	}
	if err := checkSizes(m); err != nil {
		return out, err
	}
	out.Body, out.Headers = m.Body, headersOf(m)
	if out.Body == nil { // which would be a tombstone
		out.Body = []byte{}
	}
	if group := m.SystemProperties.MessageGroup; group != "" {
		out.Key = []byte(group)
	}
	if due := m.SystemProperties.DeliveryTimestamp; due != nil {
		ms := max(0, millisOf(due)-now)
		if ms > delayMax.Milliseconds() {
			return out, refuse(pb.Code_ILLEGAL_DELIVERY_TIME, "the delivery time is more than 7 days ahead")
		}
		out.Delay = new(time.Duration(ms) * time.Millisecond)
	}
	return out, nil
}

func hasControls(s string) bool { return strings.ContainsFunc(s, unicode.IsControl) }

// isIllegal reports whether a tag, a key or a message group is blank or has control characters. It may be empty.
func isIllegal(s string) bool { return s != "" && strings.TrimSpace(s) == "" || hasControls(s) }

func checkSystem(p *pb.SystemProperties) error {
	const rule = "must not be blank or have control characters"
	switch kind := p.GetMessageType(); {
	case strings.TrimSpace(p.GetMessageId()) == "":
		return refuse(pb.Code_ILLEGAL_MESSAGE_ID, "the message has no id")
	case kind == pb.MessageType_TRANSACTION && (p.MessageGroup != "" || p.DeliveryTimestamp != nil):
		return refuse(pb.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE, "a transactional message cannot be FIFO or delayed")
	case kind == pb.MessageType_LITE || p.LiteTopic != "":
		return unsupported("lite topics")
	case kind == pb.MessageType_PRIORITY || p.Priority != nil:
		return unsupported("priorities")
	case kind < 0 || kind > pb.MessageType_TRANSACTION:
		return unsupported("messages of type " + kind.String())
	case p.BodyEncoding < 0 || p.BodyEncoding > pb.Encoding_GZIP:
		return unsupported("the body encoding " + p.BodyEncoding.String())
	case p.MessageGroup != "" && p.DeliveryTimestamp != nil:
		return refuse(pb.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE, "a FIFO message cannot be delayed")
	case isIllegal(p.Tag) || strings.Contains(p.Tag, "|"):
		return refuse(pb.Code_ILLEGAL_MESSAGE_TAG, "a tag %s or |", rule)
	case slices.ContainsFunc(p.Keys, isIllegal):
		return refuse(pb.Code_ILLEGAL_MESSAGE_KEY, "a key %s", rule)
	case isIllegal(p.MessageGroup) || len(p.MessageGroup) > messageGroupBytesMax:
		return refuse(pb.Code_ILLEGAL_MESSAGE_GROUP, "a message group has at most %d bytes, and %s", messageGroupBytesMax,
			rule)
	}
	return nil
}

func checkSizes(m *pb.Message) error {
	system := m.SystemProperties
	size := len(system.Tag)
	for _, key := range system.Keys {
		size += len(key)
	}
	for _, p := range m.UserProperties {
		if strings.HasPrefix(p.Key, reservedPrefix) || hasControls(p.Key) || hasControls(p.Value) {
			return refuse(pb.Code_ILLEGAL_MESSAGE_PROPERTY_KEY, "the property %.100q must not begin with %s, and neither it "+
				"nor its value may have control characters", p.Key, reservedPrefix)
		}
		size += len(p.Key) + len(p.Value)
	}
	switch {
	case len(m.Body) > bus.TopicBodyMax:
		return refuse(pb.Code_MESSAGE_BODY_TOO_LARGE, "the body has %d bytes; the limit is %d", len(m.Body), bus.TopicBodyMax)
	case len(m.UserProperties) > propertiesMax || size > propertyBytesMax:
		return refuse(pb.Code_MESSAGE_PROPERTIES_TOO_LARGE, "a message has at most %d properties, which take at most %d "+
			"bytes with its tag and keys", propertiesMax, propertyBytesMax)
	case len(system.MessageId)+len(system.BornHost)+len(system.TraceContext) > systemBytesMax:
		return refuse(pb.Code_MESSAGE_PROPERTIES_TOO_LARGE, "a message's id, host and trace context take at most %d bytes",
			systemBytesMax)
	}
	return nil
}
