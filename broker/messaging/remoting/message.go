package remoting

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/broker/messaging/sqlfilter"
)

// The headers of a record, besides the properties (docs/use/rocketmq.md). gRPC clients share all but the last two.
const (
	reservedPrefix = "weir."

	headerID      = "weir.rocketmq.id"
	headerTag     = "weir.rocketmq.tag"
	headerKey     = "weir.rocketmq.key" // one for each of the message's keys
	headerBorn    = "weir.rocketmq.born"
	headerHost    = "weir.rocketmq.host"
	headerDue     = "weir.rocketmq.due"
	headerTrace   = "weir.rocketmq.trace"
	headerGzip    = "weir.rocketmq.gzip"
	headerFlag    = "weir.rocketmq.flag"
	headerRetries = "weir.rocketmq.retries"
)

// The properties that a record keeps under another name.
const (
	propertyID    = "UNIQ_KEY"
	propertyTag   = "TAGS"
	propertyKeys  = "KEYS"
	propertyTrace = "TRACE_CONTEXT"
	propertyGroup = "__SHARDINGKEY"
)

// The properties of a retry: the topic and the id of the first attempt.
const propertyTopic, propertyOrigin = "RETRY_TOPIC", "ORIGIN_MESSAGE_ID"

var renamed = map[string]string{propertyID: headerID, propertyTag: headerTag, propertyTrace: headerTrace}

func addHeader(m *bus.Message, key, value string) {
	m.Headers = append(m.Headers, batch.Header{Key: key, Value: []byte(value)})
}

// header returns the value of the first header with the key, or "" if there is none.
func header(headers []batch.Header, key string) string {
	for i := range headers {
		if headers[i].Key == key {
			return string(headers[i].Value)
		}
	}
	return ""
}

// numberHeader returns 0 unless the header holds an integer of so many bits.
func numberHeader(headers []batch.Header, key string, bits int) int64 {
	text := header(headers, key)
	if text == "" { // ParseInt would allocate an error
		return 0
	}
	n, err := strconv.ParseInt(text, 10, bits)
	if err != nil {
		return 0
	}
	return n
}

// propertyBytesMax leaves room for the properties that a retry adds.
const propertyBytesMax = wire.PropertyBytesMax - 512

// recordOf returns what is stored of a message.
func recordOf(m wire.Message) (bus.Message, error) {
	const usualHeaders = 5 // the id, the tag, a key, and the time and host of its birth
	out := bus.Message{Body: m.Body, Headers: make([]batch.Header, 0, usualHeaders)}
	if len(m.Properties) > propertyBytesMax {
		return out, refuse(wire.MessageIllegal,
			"the properties take %d bytes; the limit is %d", len(m.Properties), propertyBytesMax)
	}
	for name, value := range m.Properties.All {
		switch {
		case strings.HasPrefix(name, reservedPrefix):
			return out, refuse(wire.MessageIllegal, "the property %.100q must not begin with %s", name, reservedPrefix)
		case name == "WAIT": // asks to wait for the flush, which weir always does
		case name == propertyGroup:
			out.Key = []byte(value)
		case name == propertyKeys:
			for key := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == ' ' }) {
				addHeader(&out, headerKey, key)
			}
		case renamed[name] != "":
			addHeader(&out, renamed[name], value)
		default:
			addHeader(&out, name, value)
		}
	}
	if m.Flag != 0 {
		addHeader(&out, headerFlag, decimal(m.Flag))
	}
	return out, nil
}

// idOf returns a record's message id. For a record of another protocol it makes one up from the topic's id and the
// position, because the position alone would repeat in other topics.
func idOf(p forward.Partition, r *batch.Record) string {
	if id := header(r.Headers, headerID); id != "" {
		return id
	}
	return fmt.Sprintf("%X%016X", p.Topic[8:], position{partition: p.Index, offset: r.Offset}.pack())
}

// propertiesOf encodes a record's headers as properties. Those that clients depend on come first, because a record of
// another protocol may have more headers than fit.
func propertiesOf(p forward.Partition, r *batch.Record) wire.Properties {
	b := make([]byte, 0, 256) // most properties fit, and then it stays on the stack
	add := func(name, value string) { b = wire.AppendProperty(b, name, strings.ToValidUTF8(value, "\uFFFD")) }
	add(propertyID, idOf(p, r))
	add(propertyTopic, header(r.Headers, propertyTopic))
	add(propertyTag, header(r.Headers, headerTag))
	add(propertyTrace, header(r.Headers, headerTrace))
	add(propertyGroup, string(r.Key))
	var keys []string
	for _, h := range r.Headers {
		if h.Key == headerKey {
			keys = append(keys, string(h.Value))
		} else if !strings.HasPrefix(h.Key, reservedPrefix) && renamed[h.Key] == "" && h.Key != propertyTopic {
			add(h.Key, string(h.Value))
		}
	}
	add(propertyKeys, strings.Join(keys, " "))
	return wire.Properties(b)
}

// messageOf returns the message of a record that any protocol may have written. The caller sets its position.
func (c *conn) messageOf(topic string, p forward.Partition, r *batch.Record) wire.Stored {
	m := wire.Stored{
		Topic: topic, Queue: p.Index, Offset: r.Offset, StoredAt: r.Timestamp, StoreHost: c.storeHost,
		BornAt: numberHeader(r.Headers, headerBorn, 64), Retries: int32(numberHeader(r.Headers, headerRetries, 32)),
	}
	m.Body, m.Flag, m.Properties = r.Value, int32(numberHeader(r.Headers, headerFlag, 32)), propertiesOf(p, r)
	m.BornHost, _ = netip.ParseAddr(header(r.Headers, headerHost)) // gRPC clients give a name
	if m.BornAt == 0 {
		m.BornAt = r.Timestamp
	}
	return m
}

// filter selects messages by their properties.
type filter func(wire.Properties) bool

func compileFilter(kind, expression string) (filter, error) {
	switch {
	case len(expression) > sqlfilter.BytesMax:
		return nil, refuse(wire.SubscriptionParseFailed, "a filter has at most %d bytes", sqlfilter.BytesMax)
	case kind == "SQL92":
		return compileSQL(expression)
	case kind != "" && kind != "TAG":
		return nil, refuse(wire.SubscriptionParseFailed, "unknown type of filter %.40q; expected TAG or SQL92", kind)
	case expression == "" || expression == "*":
		return func(wire.Properties) bool { return true }, nil
	}
	tags := tagsOf(expression)
	if len(tags) == 0 {
		return nil, refuse(wire.SubscriptionParseFailed, "invalid filter %.100q: it names no tag", expression)
	}
	return func(p wire.Properties) bool { return slices.Contains(tags, p.Get(propertyTag)) }, nil
}

func tagsOf(expression string) (tags []string) {
	for tag := range strings.SplitSeq(expression, "||") {
		if strings.TrimSpace(tag) != "" {
			tags = append(tags, strings.TrimSpace(tag))
		}
	}
	return tags
}

func compileSQL(expression string) (filter, error) {
	compiled, err := sqlfilter.Compile(expression)
	if err != nil {
		return nil, refuse(wire.SubscriptionParseFailed, "invalid filter %.100q: %s", expression, err)
	}
	return func(p wire.Properties) bool {
		values := maps.Collect(p.All)
		return compiled.Matches(func(name string) (string, bool) { return values[name], values[name] != "" })
	}, nil
}
