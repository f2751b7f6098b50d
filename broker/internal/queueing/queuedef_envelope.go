package queueing

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/amqpwire"
)

// The AMQP headers that affect routing.
const (
	HeaderCC     = "CC"  // further routing keys
	HeaderBCC    = "BCC" // the same, and hidden from consumers
	headerXDelay = "x-delay"
)

const (
	// CopyKeysMax bounds the keys in each of HeaderCC and HeaderBCC.
	CopyKeysMax = 1024
	// exchangeDelayMax is in milliseconds. RabbitMQ's plugin does not delay a message that asks for more.
	exchangeDelayMax = 1<<32 - 1
)

// envelope is what exchanges see of a message.
type envelope struct {
	keys    []string // its own comes first
	headers []batch.Header
	typed   amqpwire.Table            // the AMQP headers that are no record headers
	all     map[string]amqpwire.Value // see allHeaders
}

func envelopeOf(key []byte, headers []batch.Header) *envelope {
	m := &envelope{headers: headers, typed: propertiesOf(headers)[amqpwire.Headers]}
	m.keys = slices.Concat([]string{string(key)}, m.copyKeys(HeaderCC), m.copyKeys(HeaderBCC))
	return m
}

// propertiesOf returns none for a record of another protocol.
func propertiesOf(headers []batch.Header) (p amqpwire.Properties) {
	if p.Decode(header(&batch.Record{Headers: headers}, HeaderProperties)) != nil {
		return amqpwire.Properties{}
	}
	return p
}

// withTypedHeaders returns a copy of a record's headers, with other AMQP headers among its properties.
func withTypedHeaders(headers []batch.Header, typed amqpwire.Table) []batch.Header {
	p := propertiesOf(headers)
	p[amqpwire.Headers] = typed
	return append(withoutHeader(headers, HeaderProperties), batch.Header{Key: HeaderProperties, Value: p.Append(nil)})
}

func withoutHeader(headers []batch.Header, key string) []batch.Header {
	return slices.DeleteFunc(slices.Clone(headers), func(h batch.Header) bool { return h.Key == key })
}

// copyKeys skips what is no string, as RabbitMQ does. Only Kafka's producers can exceed the limits.
func (m *envelope) copyKeys(header string) (keys []string) {
	for v := range m.typed.Get(header).Elements {
		if v.Kind == amqpwire.KindString && len(v.Data) <= amqpwire.ShortMax && len(keys) < CopyKeysMax {
			keys = append(keys, string(v.Data))
		}
	}
	return keys
}

// allHeaders returns the canonical values of the headers that an AMQP consumer would get, except x-death.
func (m *envelope) allHeaders() map[string]amqpwire.Value {
	if m.all != nil {
		return m.all
	}
	m.all = map[string]amqpwire.Value{}
	for _, h := range m.headers {
		m.all[h.Key] = amqpwire.Value{Kind: amqpwire.KindString, Data: h.Value}
	}
	summary := SummarizeDeaths(Deaths(m.all[HeaderDeaths].Data))
	for name, v := range slices.Concat(m.typed, summary).All {
		m.all[string(name)] = v.Canonical()
	}
	return m.all
}

// delay returns the milliseconds for which a delayed-message exchange postpones the message, or 0.
func (m *envelope) delay() int64 {
	v := m.allHeaders()[headerXDelay]
	ms, _ := v.Int()
	switch v.Kind {
	case amqpwire.KindString:
		ms, _ = strconv.ParseInt(string(v.Data), 10, 64) // other text is no delay
	case amqpwire.KindDouble:
		ms = int64(min(math.Float64frombits(binary.BigEndian.Uint64(v.Data)), exchangeDelayMax+1))
	}
	if ms < 0 || ms > exchangeDelayMax {
		return 0
	}
	return ms
}
