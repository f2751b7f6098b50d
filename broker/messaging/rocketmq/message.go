package rocketmq

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
)

// The headers of a record, besides the user's properties (docs/use/rocketmq.md). Their values are text.
const (
	reservedPrefix = "weir."

	headerID    = "weir.rocketmq.id"
	headerTag   = "weir.rocketmq.tag"
	headerKey   = "weir.rocketmq.key" // one for each of the message's keys
	headerBorn  = "weir.rocketmq.born"
	headerHost  = "weir.rocketmq.host"
	headerDue   = "weir.rocketmq.due"
	headerTrace = "weir.rocketmq.trace"
	headerGzip  = "weir.rocketmq.gzip"
)

// The limits of names are RocketMQ's.
const topicBytesMax, groupBytesMax = 127, 255

// nameOf checks the name of a topic or a group, and returns weir's name for it. RocketMQ's names may have % but no
// period, and Kafka's the reverse, so each % becomes a period. As in RocketMQ's proxy, the namespace is not part of a
// name.
func nameOf(r *pb.Resource, kind string, bytesMax int, code pb.Code) (string, error) {
	const legal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-%|"
	name := r.GetName()
	if name == "" || len(name) > bytesMax || strings.Trim(name, legal) != "" || len(r.ResourceNamespace) > groupBytesMax {
		return "", refuse(code, "the %s %.260q must have 1 to %d letters, digits, _, -, %% and |", kind, name, bytesMax)
	}
	return strings.ReplaceAll(name, "%", "."), nil
}

func topicOf(r *pb.Resource) (string, error) {
	bytesMax := topicBytesMax
	if strings.HasPrefix(r.GetName(), "%DLQ%") {
		bytesMax = len("%DLQ%") + groupBytesMax
	}
	return nameOf(r, "topic", bytesMax, pb.Code_ILLEGAL_TOPIC)
}

func groupOf(r *pb.Resource) (string, error) {
	return nameOf(r, "consumer group", groupBytesMax, pb.Code_ILLEGAL_CONSUMER_GROUP)
}

func queueOf(topic, group *pb.Resource) (bus.Queue, error) {
	topicName, topicErr := topicOf(topic)
	groupName, groupErr := groupOf(group)
	rules := bus.Rules{YieldAfter: 1, RetriesFirstEvery: 5}
	return bus.Queue{Name: topicName, Group: groupName, Consumer: true, Rules: rules}, cmp.Or(topicErr, groupErr)
}

// timeOf converts milliseconds, of a duration or since 1970.
func timeOf(ms int64) *pb.Time { return &pb.Time{Seconds: ms / 1000, Nanos: int32(ms % 1000 * 1e6)} }

// millisOf converts to milliseconds, rounding up. It saturates at the year 10000, which no duration or time of the
// protocol may exceed.
func millisOf(t *pb.Time) int64 {
	const secondsMax = 253_402_300_000
	return min(max(t.GetSeconds(), -secondsMax), secondsMax)*1000 + (int64(t.GetNanos())+999_999)/1e6
}

// headersOf returns all that a record keeps of a message, besides its body and its message group.
func headersOf(m *pb.Message) []batch.Header {
	system := m.SystemProperties
	const own = 5 // the system headers that most messages have
	headers := make([]batch.Header, 0, len(m.UserProperties)+len(system.Keys)+own)
	for _, p := range m.UserProperties {
		headers = append(headers, batch.Header{Key: p.Key, Value: []byte(p.Value)})
	}
	add := func(key, value string) {
		if value != "" {
			headers = append(headers, batch.Header{Key: key, Value: []byte(value)})
		}
	}
	add(headerID, system.MessageId)
	add(headerTag, system.Tag)
	for _, key := range system.Keys {
		add(headerKey, key)
	}
	add(headerHost, system.BornHost)
	add(headerTrace, system.TraceContext)
	if system.BornTimestamp != nil {
		add(headerBorn, strconv.FormatInt(millisOf(system.BornTimestamp), 10))
	}
	if system.DeliveryTimestamp != nil {
		add(headerDue, strconv.FormatInt(millisOf(system.DeliveryTimestamp), 10))
	}
	if system.BodyEncoding == pb.Encoding_GZIP {
		add(headerGzip, "true")
	}
	return headers
}

// text returns value as valid UTF-8. Any client may have written it, and protocol buffers refuse other strings.
func text[T string | []byte](value T) string { return strings.ToValidUTF8(string(value), "\uFFFD") }

// headerTime parses Unix milliseconds. It returns nil unless they fit 47 bits, so that clients can decode the time.
func headerTime(value []byte) *pb.Time {
	ms, err := strconv.ParseUint(string(value), 10, 47)
	if err != nil {
		return nil
	}
	return timeOf(int64(ms))
}

// messageOf returns the message of a record that any protocol may have written.
func messageOf(topic *pb.Resource, group string, d *bus.Delivery) *pb.Message {
	system := &pb.SystemProperties{
		// The clients disagree on how a CRC-32 is written.
		BodyDigest:   &pb.Digest{Type: pb.DigestType_MD5, Checksum: fmt.Sprintf("%X", md5.Sum(d.Body))},
		BodyEncoding: pb.Encoding_IDENTITY, MessageType: pb.MessageType_NORMAL, MessageGroup: text(d.Key),
		StoreTimestamp: timeOf(max(d.SentAt, 0)), ReceiptHandle: handleOf(group, d.Receipt),
		QueueId: d.Partition, QueueOffset: &d.Offset, DeliveryAttempt: d.Count,
	}
	m := &pb.Message{Topic: topic, SystemProperties: system, Body: d.Body}
	for _, h := range d.Headers {
		readHeader(m, h)
	}
	system.BornTimestamp = cmp.Or(system.BornTimestamp, system.StoreTimestamp)
	if system.MessageId == "" {
		system.MessageId = fmt.Sprintf("%X", d.ID)
	}
	if system.DeliveryTimestamp != nil {
		system.MessageType = pb.MessageType_DELAY
	} else if system.MessageGroup != "" {
		system.MessageType = pb.MessageType_FIFO
	}
	if d.Source != "" {
		source := strings.ReplaceAll(text(d.Source), ".", "%")
		system.DeadLetterQueue = &pb.DeadLetterQueue{Topic: source, MessageId: system.MessageId}
	}
	return m
}

func readHeader(m *pb.Message, h batch.Header) {
	switch system := m.SystemProperties; h.Key {
	case headerID:
		system.MessageId = text(h.Value)
	case headerTag:
		system.Tag = cmp.Or(system.Tag, text(h.Value))
	case headerKey:
		system.Keys = append(system.Keys, text(h.Value))
	case headerHost:
		system.BornHost = text(h.Value)
	case headerTrace:
		system.TraceContext = text(h.Value)
	case headerBorn:
		system.BornTimestamp = headerTime(h.Value)
	case headerDue:
		system.DeliveryTimestamp = headerTime(h.Value)
	case headerGzip:
		system.BodyEncoding = pb.Encoding_GZIP
	default:
		if !strings.HasPrefix(h.Key, reservedPrefix) {
			m.UserProperties = append(m.UserProperties, &pb.Property{Key: text(h.Key), Value: text(h.Value)})
		}
	}
}

// tagFilter is the bus.Filter.Kind of expressions such as "created || paid".
const tagFilter = "rocketmq.tags"

func compileTags(expression string) (bus.Matcher, error) {
	tags := map[string]bool{}
	for tag := range strings.SplitSeq(expression, "||") {
		tags[strings.TrimSpace(tag)] = true
	}
	delete(tags, "")
	if len(tags) == 0 {
		return nil, errors.New("it names no tag")
	}
	return bus.MatchFunc(func(r *batch.Record) bool {
		i := slices.IndexFunc(r.Headers, func(h batch.Header) bool { return h.Key == headerTag })
		return i >= 0 && tags[string(r.Headers[i].Value)]
	}), nil
}

// handleBytes is the size of a receipt handle before base64.
const handleBytes = 36

// handleOf encodes a receipt handle: 16 bytes of topic id, 4 of partition, 8 of offset, 4 of delivery count, and a
// 4-byte checksum of the group. Without the checksum, a handle would be valid in every group of the topic.
func handleOf(group string, r bus.Receipt) string {
	b := append(make([]byte, 0, handleBytes), r.Topic[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(r.Partition))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Offset))
	b = binary.BigEndian.AppendUint32(b, uint32(r.Count))
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE([]byte(group)))
	return base64.RawURLEncoding.EncodeToString(b)
}

func receiptOf(group, handle string) (r bus.Receipt, _ error) {
	b, err := base64.RawURLEncoding.DecodeString(handle)
	if err != nil || len(b) != handleBytes {
		return r, errHandle
	}
	b = b[copy(r.Topic[:], b):]
	r.Partition, r.Offset = int32(binary.BigEndian.Uint32(b)), int64(binary.BigEndian.Uint64(b[4:]))
	r.Count = int32(binary.BigEndian.Uint32(b[12:]))
	if handleOf(group, r) != handle {
		return r, errHandle
	}
	return r, nil
}
