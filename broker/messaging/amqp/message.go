package amqp

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/batch"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
)

const (
	// ownPrefix begins the names of the record headers that weir adds, as opposed to the publisher's.
	ownPrefix = "weir."
	// headerBytes is the memory of a record header, besides its name and value. A message has at most headersMax; further
	// ones stay among the properties.
	headerBytes = 48
	headersMax  = 256
	// The properties must fit one header frame, or the message would end the connection of every consumer in turn. That
	// frame has 12 bytes before them.
	propertiesMax = frameMax - wire.FrameOverhead - 12

	// ttlMax is RabbitMQ's limit for TTLs and x-expires, in milliseconds.
	ttlMax = 10 * 365 * 24 * 60 * 60 * 1000
	// zeroTTL is stored for a TTL of 0, because a stored 0 means none. Immediate overrides it, except in a queue from
	// below feature level 7.
	zeroTTL = 500 * time.Millisecond
)

func ttlOf(ms int64) (_ time.Duration, ok bool) {
	if ms == 0 {
		return zeroTTL, true
	}
	return time.Duration(ms) * time.Millisecond, ms > 0 && ms <= ttlMax
}

// messageOf checks a published message, and returns it as it is stored.
func messageOf(a *arriving, publisher string, replyQueue func() string) (m bus.Message, err error) {
	var p wire.Properties
	if err := p.Decode(a.content[:a.bodyAt]); err != nil {
		return m, err
	}
	if user := p[wire.UserID]; user != nil && string(user) != publisher {
		return m, precondition("user_id property set to '%s' but authenticated user was '%s'", user, publisher)
	}
	if expiration := p[wire.Expiration]; expiration != nil {
		ms, err := strconv.ParseInt(string(expiration), 10, 64)
		ttl, ok := ttlOf(ms)
		if err != nil || !ok {
			return m, precondition("invalid expiration '%s'; it must be from 0 to %d milliseconds", expiration, ttlMax)
		}
		m.TTL, m.Immediate = ttl, ms == 0
	}
	if string(p[wire.ReplyTo]) == replyTo {
		p[wire.ReplyTo] = []byte(replyQueue())
		if len(p[wire.ReplyTo]) == 0 {
			return m, precondition("fast reply consumer does not exist")
		}
	}
	m.Key, m.Body, m.Headers = []byte(a.key), a.content[a.bodyAt:], make([]batch.Header, 0, 2)
	if p[wire.Headers] != nil {
		if p[wire.Headers], err = splitHeaders(p[wire.Headers], &m); err != nil {
			return m, err
		}
	}
	m.Headers = append(m.Headers, batch.Header{Key: queuedef.HeaderExchange, Value: []byte(a.exchange)},
		batch.Header{Key: queuedef.HeaderProperties, Value: p.Append(nil)})
	return m, nil
}

// splitHeaders moves the string fields of an AMQP header table into record headers of m, where other protocols can read
// them. It returns the remaining fields, which stay among the encoded properties.
func splitHeaders(table wire.Table, m *bus.Message) (wire.Table, error) {
	rest := wire.Table{}
	for name, v := range table.All {
		switch {
		case v.Kind != wire.KindString && (string(name) == queuedef.HeaderCC || string(name) == queuedef.HeaderBCC):
			keys := slices.Collect(v.Elements)
			isLong := func(key wire.Value) bool { return len(key.Data) > wire.ShortMax }
			if v.Kind != wire.KindArray || len(keys) > queuedef.CopyKeysMax || slices.ContainsFunc(keys, isLong) {
				return nil, precondition("the header %s must be an array of at most %d routing keys", name, queuedef.CopyKeysMax)
			}
			rest = rest.With(string(name), v)
		case v.Kind == wire.KindString && len(m.Headers) < headersMax && utf8.Valid(name) &&
			!bytes.HasPrefix(name, []byte(ownPrefix)):
			m.Headers = append(m.Headers, batch.Header{Key: string(name), Value: v.Data})
		default:
			rest = rest.With(string(name), v)
		}
	}
	return rest, nil
}

func isRedelivery(d *bus.Delivery) bool { return d.Count > 1 || d.Uncertain }

// describe sets the fields of basic.deliver and basic.get-ok that depend on the message, and returns its properties.
// Any protocol may have written the record.
func describe(m *wire.Method, from *source, d *bus.Delivery) (p wire.Properties) {
	m.Redelivered, m.Key = isRedelivery(d), from.queue.Name
	exchange, routed := queuedef.RoutedBy(d.Key, d.Headers)
	m.Exchange = exchange
	if routed {
		m.Key = string(d.Key)
	}
	// A table takes 4 bytes for its length, and a string field 6 for two lengths and a type.
	const tableBytes, fieldBytes = 4, 6
	encoded := headerOf(d, queuedef.HeaderProperties)
	if len(encoded) > propertiesMax || p.Decode(encoded) != nil {
		p = wire.Properties{wire.DeliveryMode: {2}} // persistent
		encoded = p.Append(nil)
	}
	table := wire.Table(slices.Clip(p[wire.Headers])).Without(queuedef.HeaderBCC)
	room := propertiesMax - len(encoded)
	if table == nil {
		room -= tableBytes
	}
	for _, h := range d.Headers {
		size := fieldBytes + len(h.Key) + len(h.Value)
		if size <= room && len(h.Key) <= wire.ShortMax && !strings.HasPrefix(h.Key, ownPrefix) {
			table = table.With(h.Key, wire.Value{Kind: wire.KindString, Data: h.Value})
			room -= size
		}
	}
	var history wire.Table
	if deaths := queuedef.Deaths(headerOf(d, queuedef.HeaderDeaths)); len(deaths) > 0 {
		p[wire.Expiration], history = nil, historyOf(deaths)
	}
	if from.counted && d.Count > 1 {
		history = history.With("x-delivery-count", wire.Number(wire.KindInt, int64(d.Count-1)))
	}
	if len(history) > 0 && len(history) <= room {
		table = replaceFields(table, history)
	}
	p[wire.Headers] = table
	return p
}

func headerOf(d *bus.Delivery, key string) []byte {
	for _, h := range d.Headers {
		if h.Key == key {
			return h.Value
		}
	}
	return nil
}

// historyOf returns the headers in which RabbitMQ describes a dead letter.
func historyOf(deaths []queuedef.Death) wire.Table {
	var entries []wire.Value
	for _, d := range deaths {
		keys := []wire.Value{wire.String(d.Key)}
		for _, key := range d.CC {
			keys = append(keys, wire.String(key))
		}
		entry := wire.Table{}.With("count", wire.Number(wire.KindInt, d.Count)).With("reason", wire.String(d.Reason)).
			With("queue", wire.String(d.Queue)).With("time", wire.Number(wire.KindTime, d.Time/1000)).
			With("exchange", wire.String(d.Exchange)).With("routing-keys", wire.Array(keys...))
		if d.TTL != nil {
			entry = entry.With("original-expiration", wire.String(strconv.FormatInt(*d.TTL, 10)))
		}
		entries = append(entries, entry.Value())
	}
	return queuedef.SummarizeDeaths(deaths).With("x-death", wire.Array(entries...))
}

// replaceFields returns fields, and those of table that have other names.
func replaceFields(table, fields wire.Table) wire.Table {
	merged := slices.Clip(fields)
	for name, v := range table.All {
		if fields.Get(string(name)).Kind == 0 {
			merged = merged.With(string(name), v)
		}
	}
	return merged
}
