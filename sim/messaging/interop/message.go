package interop

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// protocol also begins the names of the properties that only it has.
type protocol string

const (
	kafka    protocol = "kafka"
	mqtt     protocol = "mqtt"
	amqp     protocol = "amqp"
	sqs      protocol = "sqs"
	mns      protocol = "mns"
	rocketMQ protocol = "rocketmq"
)

const (
	// awkwardText needs escapes in JSON and XML, and binaryText is text in no protocol.
	awkwardText = `grüße <&> "x"`
	binaryText  = "\xff\x00\xfe"
	// tokenHeader identifies a message whose body is empty.
	tokenHeader = "token"
	// reservedPrefix begins the headers in which a record keeps properties.
	reservedPrefix = "weir."
	selectedTag    = "paid"
)

// The properties that more than one function needs. An attribute's type is there unless it is String.
const (
	attributeType   = "attribute."
	nullBody        = "kafka.null"
	rocketMQTag     = "rocketmq.tag"
	rocketMQID      = "rocketmq.id"
	rocketMQBorn    = "rocketmq.born"
	rocketMQDue     = "rocketmq.due"
	encodedProperty = ".encoding"
)

// content is a message as a client sends or receives it.
type content struct {
	body, key           string // an empty key is none
	headers, properties map[string]string
}

func newContent(body, key string) content {
	return content{body, key, map[string]string{}, map[string]string{}}
}

// set adds a property, unless its value is empty.
func (c *content) set(property, value string) {
	if value != "" {
		c.properties[property] = value
	}
}

// addRecordHeader is for Kafka and MQTT, which also show the reserved headers. The manual lists those of RocketMQ.
func (c *content) addRecordHeader(name, value string) {
	property, reserved := strings.CutPrefix(name, reservedPrefix)
	switch {
	case !reserved:
		c.headers[name] += value // so that a repeated one shows
	case strings.HasPrefix(property, "rocketmq."):
		c.properties[property] += value
	}
}

func (c *content) headerNames() []string { return slices.Sorted(maps.Keys(c.headers)) }

func (c *content) equal(other *content) bool {
	return c.body == other.body && c.key == other.key && maps.Equal(c.headers, other.headers) &&
		maps.Equal(c.properties, other.properties)
}

func (c content) String() string {
	return fmt.Sprintf("body %q, key %q, headers %q, properties %q", c.body, c.key, c.headers, c.properties)
}

// visibleProperties has the prefixes of the properties that each protocol shows.
var visibleProperties = map[protocol][]string{
	kafka: {"kafka.", "rocketmq."}, mqtt: {"mqtt.", "rocketmq."}, amqp: {"amqp."}, rocketMQ: {"rocketmq."},
	sqs: {"sqs.", attributeType}, mns: {"mns.", attributeType},
}

// shownBy returns what a reader of a topic must get, by the rules of docs/use.
func (m *message) shownBy(reader protocol, topic string) content {
	want := newContent(m.body, m.key)
	for _, name := range slices.Sorted(maps.Keys(m.properties)) {
		if slices.ContainsFunc(visibleProperties[reader], func(p string) bool { return strings.HasPrefix(name, p) }) {
			want.set(name, m.properties[name])
		}
	}
	for _, name := range m.headerNames() {
		want.addHeader(reader, name, m.headers[name])
	}
	switch reader {
	case sqs, mns:
		if !utf8.ValidString(m.key) {
			want.key = ""
		}
		if !utf8.ValidString(m.body) || reader == mns && m.body == "" {
			want.set(string(reader)+encodedProperty, "base64")
		}
	case amqp:
		if m.writer != amqp {
			want.key = topic
		}
	case rocketMQ:
		want.key = strings.ToValidUTF8(m.key, "\uFFFD")
	}
	return want
}

func (c *content) addHeader(reader protocol, name, value string) {
	switch {
	case utf8.ValidString(value):
	case reader == mqtt:
		return
	case reader == rocketMQ:
		value = strings.ToValidUTF8(value, "\uFFFD")
	case reader == sqs || reader == mns:
		c.set(attributeType+name, "Binary")
	}
	c.headers[name] = value
}

// drawContent returns a body, a key and headers that a protocol can send. token identifies the message.
func (c *Client) drawContent(writer protocol, token string) content {
	m := newContent(token+pick(c.Rand, "", awkwardText), fmt.Sprint("k/", c.Rand.IntN(12)))
	textOnly := writer == sqs || writer == mns
	switch n := c.Rand.IntN(10); {
	case textOnly:
	case n < 2:
		m.body += binaryText
	case n < 3:
		m.body, m.headers[tokenHeader] = "", token
	}
	switch n := c.Rand.IntN(8); {
	case c.healed: // nothing earlier can hold it up or replace it
		m.key = "last/" + token[:min(len(token), 16)]
	case n == 0 && writer == kafka:
		m.key += binaryText
	case n < 4 && writer != mqtt && !c.settings.compacted:
		m.key = ""
	}
	if c.oneIn(2) {
		m.headers["note"] = awkwardText
	}
	if c.oneIn(2) {
		m.headers["amount"] = fmt.Sprint(c.Rand.IntN(1000))
	}
	if c.oneIn(3) && writer != mqtt && writer != rocketMQ {
		m.headers["raw"] = binaryText
	}
	return m
}

// drawProperties gives a message some of the properties, each with its own value.
func (c *Client) drawProperties(m *message, names ...string) {
	for _, name := range names {
		if c.oneIn(2) {
			m.set(name, fmt.Sprint(name, "/", c.Rand.IntN(100)))
		}
	}
}
