package queuedef

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
)

// The AMQP headers that affect routing.
const (
	HeaderCC     = "CC"  // further routing keys
	HeaderBCC    = "BCC" // the same, and hidden from consumers
	HeaderXDelay = "x-delay"
)

const (
	// CopyKeysMax bounds the keys in each of HeaderCC and HeaderBCC.
	CopyKeysMax = 1024
	// exchangeDelayMax is in milliseconds. RabbitMQ's plugin does not delay a message that asks for more.
	exchangeDelayMax = 1<<32 - 1
)

// Envelope is what exchanges see of a message.
type Envelope struct {
	Keys    []string // the routing keys: the message's own, then those of CC and BCC
	headers []batch.Header
	Typed   amqpwire.Table            // the AMQP headers that are not stored as record headers
	all     map[string]amqpwire.Value // the result of AllHeaders, once computed
}

// EnvelopeOf decodes the routing keys and the AMQP headers of a record.
func EnvelopeOf(key []byte, headers []batch.Header) *Envelope {
	m := &Envelope{headers: headers, Typed: PropertiesOf(headers)[amqpwire.Headers]}
	m.Keys = slices.Concat([]string{string(key)}, m.CopyKeys(HeaderCC), m.CopyKeys(HeaderBCC))
	return m
}

// PropertiesOf returns the AMQP properties of a record, or none for a record of another protocol.
func PropertiesOf(headers []batch.Header) (p amqpwire.Properties) {
	if p.Decode(HeaderValue(&batch.Record{Headers: headers}, HeaderProperties)) != nil {
		return amqpwire.Properties{}
	}
	return p
}

// WithTypedHeaders returns a copy of a record's headers, with other AMQP headers among its properties.
func WithTypedHeaders(headers []batch.Header, typed amqpwire.Table) []batch.Header {
	p := PropertiesOf(headers)
	p[amqpwire.Headers] = typed
	return append(WithoutHeader(headers, HeaderProperties), batch.Header{Key: HeaderProperties, Value: p.Append(nil)})
}

// WithoutHeader returns a copy of headers without those of one name.
func WithoutHeader(headers []batch.Header, key string) []batch.Header {
	return slices.DeleteFunc(slices.Clone(headers), func(h batch.Header) bool { return h.Key == key })
}

// CopyKeys returns the routing keys in HeaderCC or HeaderBCC. It skips values that are not strings, as RabbitMQ does.
// Only Kafka's producers can exceed its limits.
func (m *Envelope) CopyKeys(header string) (keys []string) {
	for v := range m.Typed.Get(header).Elements {
		if v.Kind == amqpwire.KindString && len(v.Data) <= amqpwire.ShortMax && len(keys) < CopyKeysMax {
			keys = append(keys, string(v.Data))
		}
	}
	return keys
}

// AllHeaders returns the canonical values of the headers that an AMQP consumer would get, except x-death.
func (m *Envelope) AllHeaders() map[string]amqpwire.Value {
	if m.all != nil {
		return m.all
	}
	m.all = map[string]amqpwire.Value{}
	for _, h := range m.headers {
		m.all[h.Key] = amqpwire.Value{Kind: amqpwire.KindString, Data: h.Value}
	}
	summary := SummarizeDeaths(Deaths(m.all[HeaderDeaths].Data))
	for name, v := range slices.Concat(m.Typed, summary).All {
		m.all[string(name)] = v.Canonical()
	}
	return m.all
}

// Delay returns the milliseconds for which a delayed-message exchange postpones the message, or 0.
func (m *Envelope) Delay() int64 {
	v := m.AllHeaders()[HeaderXDelay]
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
