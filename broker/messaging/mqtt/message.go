package mqtt

import (
	"bytes"
	"encoding/binary"
	"math"
	"sync/atomic"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
)

// propertiesHeader is the first header of a record that came from MQTT. The user properties follow it, so one of the
// same name cannot pass for it. docs/internals/format/mqtt.md describes its value.
const propertiesHeader = "weir.mqtt"

// The first byte of that value.
const (
	flagsQoS    = 0x03
	flagRetain  = 0x04
	flagUTF8    = 0x08
	flagExpires = 0x10
)

const (
	// messageBytes is the memory of a message besides its contents, and propertyBytes that of a user property.
	messageBytes  = 256
	propertyBytes = 64
	// deliveryBytesMax bounds the messages that wait in memory for all subscribers of a broker.
	deliveryBytesMax = 256 << 20
	// A subscriber with an empty queue gets a message up to smallMessageBytes whatever the others hold, and any message
	// while they hold less than deliveryBytesMin. Otherwise stalled subscribers could stop all others.
	smallMessageBytes = 4 << 10
	deliveryBytesMin  = 8 << 20
)

// message is a record as subscribers get it. It is immutable, and shared among them.
type message struct {
	mqttproto.Message
	publisher string          // its client identifier
	user      clientmem.Owner // of a retained message, unless it is anonymous
	timestamp int64
	partition int32
	offset    int64
	size      int
	holders   atomic.Int32 // see deliveryMemory
}

// newRecord returns the record of a message. It refers to the payload.
func newRecord(m *mqttproto.Message, publisher string, user clientmem.Owner) batch.Record {
	value := make([]byte, 1, 8+len(publisher)+len(m.ContentType)+len(m.ResponseTopic)+len(m.Correlation))
	value[0] = m.QoS
	if m.Retain {
		value[0] |= flagRetain
	}
	if m.UTF8 {
		value[0] |= flagUTF8
	}
	if m.Expires {
		value[0] |= flagExpires
		value = binary.BigEndian.AppendUint32(value, m.Expiry)
	}
	for _, field := range [...]string{publisher, m.ContentType, m.ResponseTopic, string(m.Correlation)} {
		value = append(binary.AppendUvarint(value, uint64(len(field))), field...)
	}
	if m.Retain && user != 0 {
		value = binary.BigEndian.AppendUint32(value, uint32(user))
	}
	headers := make([]batch.Header, 1, 1+len(m.User))
	headers[0] = batch.Header{Key: propertiesHeader, Value: value}
	for _, u := range m.User {
		headers = append(headers, batch.Header{Key: u.Name, Value: []byte(u.Value)})
	}
	return batch.Record{Key: []byte(m.Topic), Value: m.Payload, Headers: headers}
}

// retainedCopy returns the record for RetainedTopic. An empty payload deletes the retained message.
func retainedCopy(r batch.Record) batch.Record {
	if len(r.Value) == 0 {
		r.Value = nil
	}
	return r
}

// topicOf returns a record's key, and whether that is a valid MQTT topic.
func topicOf(r *batch.Record) (string, bool) {
	topic := string(r.Key)
	return topic, mqttproto.ValidTopic(topic)
}

// newMessage copies a record. One from a Kafka producer has QoS 1, and loses the headers that MQTT cannot carry.
func newMessage(topic string, r *batch.Record, partition int32) *message {
	m := &message{timestamp: r.Timestamp, partition: partition, offset: r.Offset}
	headers := r.Headers
	if len(headers) > 0 && headers[0].Key == propertiesHeader && m.parseProperties(headers[0].Value) {
		headers = headers[1:]
	} else {
		m.QoS = 1
	}
	m.Topic, m.Payload = topic, bytes.Clone(r.Value)
	for _, h := range headers[:min(len(headers), mqttproto.ListMax)] {
		u := mqttproto.UserProperty{Name: h.Key, Value: string(h.Value)}
		if mqttproto.ValidString(u.Name) && mqttproto.ValidString(u.Value) {
			m.User = append(m.User, u)
		}
	}
	m.size = sizeOf(&m.Message, m.publisher)
	return m
}

// propertiesOf returns only what propertiesHeader says of a record.
func propertiesOf(r *batch.Record) *message {
	m := &message{}
	if len(r.Headers) > 0 && r.Headers[0].Key == propertiesHeader {
		m.parseProperties(r.Headers[0].Value)
	}
	return m
}

// sizeOf estimates the memory of a message.
func sizeOf(m *mqttproto.Message, publisher string) int {
	n := messageBytes + len(publisher) + len(m.Topic) + len(m.Payload) +
		len(m.ContentType) + len(m.ResponseTopic) + len(m.Correlation)
	for _, u := range m.User {
		n += propertyBytes + len(u.Name) + len(u.Value)
	}
	return n
}

// parseProperties decodes the value of propertiesHeader into m, and reports whether it is valid. If not, m is
// unchanged. The checks are needed because any Kafka producer can write that header.
func (m *message) parseProperties(value []byte) bool {
	if len(value) == 0 {
		return false
	}
	flags, rest := value[0], value[1:]
	p := mqttproto.Message{
		QoS: flags & flagsQoS, Retain: flags&flagRetain != 0, UTF8: flags&flagUTF8 != 0, Expires: flags&flagExpires != 0,
	}
	if p.Expires {
		if len(rest) < 4 {
			return false
		}
		p.Expiry, rest = binary.BigEndian.Uint32(rest), rest[4:]
	}
	var fields [4][]byte
	for i := range fields {
		length, n := binary.Uvarint(rest)
		if n <= 0 || length > uint64(min(len(rest)-n, 0xffff)) {
			return false
		}
		fields[i], rest = rest[n:][:length], rest[n:][length:]
	}
	p.ContentType, p.ResponseTopic, p.Correlation = string(fields[1]), string(fields[2]), bytes.Clone(fields[3])
	if p.QoS > 2 || !mqttproto.ValidString(p.ContentType) ||
		p.ResponseTopic != "" && !mqttproto.ValidTopic(p.ResponseTopic) {
		return false
	}
	m.Message, m.publisher = p, string(fields[0])
	if len(rest) >= 4 {
		m.user = clientmem.Owner(binary.BigEndian.Uint32(rest))
	}
	return true
}

// remaining returns the seconds that are left of the message's expiry interval, rounded up, at a time in milliseconds.
func (m *message) remaining(now int64) uint32 {
	return uint32(max(0, int64(m.Expiry)-max(0, now-m.timestamp)/1000))
}

// expired reports whether the message has expired at a time in milliseconds. An interval of 0 counts as one second, so
// that connected subscribers get the message.
func (m *message) expired(now int64) bool {
	return m.Expires && now-m.timestamp >= m.lifetimeMs()
}

func (m *message) lifetimeMs() int64 { return 1000 * int64(max(m.Expiry, 1)) }

// retainedLifetime tells compaction when a record of RetainedTopic expires: when every subscriber takes it for expired.
func retainedLifetime(r batch.KeyedRecord) int64 {
	key, value := r.FirstHeader()
	if string(key) != propertiesHeader || len(value) == 0 || value[0]&flagExpires == 0 {
		return 0
	}
	var m message
	if !m.parseProperties(value) || r.Timestamp > math.MaxInt64-m.lifetimeMs() {
		return 0
	}
	return max(r.Timestamp+m.lifetimeMs(), 1)
}

// deliveryMemory counts the messages that wait for subscribers: each once, and messageBytes for each subscriber.
type deliveryMemory struct {
	share clientmem.Share
	used  atomic.Int64
}

// admits reports whether a subscriber may queue a message. first says that it has no other.
func (d *deliveryMemory) admits(own clientmem.Share, m *message, first bool) bool {
	if first && (m.size <= smallMessageBytes || m.holders.Load() > 0 || d.used.Load() < deliveryBytesMin) {
		return true
	}
	// The tenant and user are charged for a message once for each subscriber. That must not hold back a large fan-out, so
	// their own limit applies only once half of the memory is in use.
	return d.share.Fits(int64(m.size)+d.share.Limit()/2) || own.Fits(int64(m.size))
}

func (d *deliveryMemory) add(bytes int) {
	d.used.Add(int64(bytes))
	d.share.Add(int64(bytes))
}

func (d *deliveryMemory) hold(m *message) {
	bytes := messageBytes
	if m.holders.Add(1) == 1 {
		bytes += m.size
	}
	d.add(bytes)
}

func (d *deliveryMemory) release(m *message) {
	bytes := messageBytes
	if m.holders.Add(-1) == 0 {
		bytes += m.size
	}
	d.add(-bytes)
}
