package modelclient

import (
	"strconv"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
	"github.com/weirmq/weir/sim/messaging/model"
)

// arguments builds a table from the values that are not zero.
type arguments struct{ wire.Table }

func (a *arguments) number(name string, n int) {
	if n != 0 {
		a.Table = a.With(name, wire.Number(wire.KindInt, int64(n)))
	}
}

func (a *arguments) text(name, value string) {
	if value != "" {
		a.Table = a.With(name, wire.String(value))
	}
}

func (d *amqpDriver) tickMs() int { return int(d.ledger.Tick.Milliseconds()) }

// declaration returns the request of an operation that has only one, and the id of its response.
func (d *amqpDriver) declaration(op *model.AMQPOp) (m wire.Method, response wire.MethodID) {
	m = wire.Method{Queue: op.Queue.Name, Exchange: op.Exchange.Name, Durable: true}
	switch op.Kind {
	case model.DeclareQueue:
		m.ID = wire.QueueDeclare
		m.Args = d.queueArguments(&op.Queue)
	case model.DeclareExchange:
		return declareExchange(&op.Exchange), wire.ExchangeDeclareOK
	case model.Bind, model.Unbind:
		return binding(op)
	case model.DeleteQueue:
		m.ID = wire.QueueDelete
	case model.DeleteExchange:
		m.ID = wire.ExchangeDelete
	case model.Purge:
		m.ID = wire.QueuePurge
	}
	return m, m.ID + 1
}

func (d *amqpDriver) queueArguments(q *model.Queue) wire.Table {
	var a arguments
	if q.Quorum {
		a.text("x-queue-type", "quorum")
	}
	if q.SingleActive {
		a.Table = a.With("x-single-active-consumer", wire.True())
	}
	a.number("x-max-priority", q.MaxPriority)
	a.number("x-delivery-limit", q.DeliveryLimit)
	a.text("x-overflow", q.Overflow)
	if q.LengthInBytes {
		a.number("x-max-length-bytes", q.MaxLength*bodyBytes+1)
	} else {
		a.number("x-max-length", q.MaxLength)
	}
	switch q.TTL {
	case model.TTLZero:
		a.Table = a.With("x-message-ttl", wire.Number(wire.KindInt, 0))
	case model.TTLTick:
		a.number("x-message-ttl", d.tickMs())
	}
	if q.DeadLetters {
		a.Table = a.With("x-dead-letter-exchange", wire.String(q.DeadExchange))
		a.text("x-dead-letter-routing-key", q.DeadKey)
	}
	if q.AtLeastOnce {
		a.text("x-dead-letter-strategy", "at-least-once")
	}
	return a.Table
}

func declareExchange(x *model.Exchange) wire.Method {
	m := wire.Method{ID: wire.ExchangeDeclare, Exchange: x.Name, Text: x.Type, Durable: true}
	var a arguments
	a.text("alternate-exchange", x.Alternate)
	if x.Delayed {
		m.Text = "x-delayed-message"
		a.text("x-delayed-type", x.Type)
	}
	m.Args = a.Table
	return m
}

func headerArguments(h model.Headers) (a arguments) {
	a.text("color", h.Color)
	a.number("size", h.Size)
	return a
}

func binding(op *model.AMQPOp) (m wire.Method, response wire.MethodID) {
	b := &op.Binding
	a := headerArguments(b.Headers)
	if b.MatchAny {
		a.text("x-match", "any")
	}
	m = wire.Method{Exchange: b.Source, Queue: b.Queue, Destination: b.Exchange, Key: b.Key, Args: a.Table}
	switch {
	case op.Kind == model.Bind && b.Queue != "":
		m.ID = wire.QueueBind
	case op.Kind == model.Bind:
		m.ID = wire.ExchangeBind
	case b.Queue != "":
		m.ID = wire.QueueUnbind
	default:
		m.ID = wire.ExchangeUnbind
		return m, wire.ExchangeUnbindOK
	}
	return m, m.ID + 1
}

func (d *amqpDriver) appendPublish(frames []byte, m *model.Message) []byte {
	headers := headerArguments(m.Headers)
	if m.CC != "" {
		headers.Table = headers.With("CC", wire.Array(wire.String(m.CC)))
	}
	if m.Delayed {
		headers.number("x-delay", d.tickMs())
	}
	properties := wire.Properties{wire.Headers: headers.Table, wire.Priority: {byte(m.Priority)}}
	if m.Expires {
		properties[wire.Expiration] = []byte(strconv.Itoa(d.tickMs()))
	}
	// A delayed message has no queue yet, and so would always be returned.
	publish := wire.Method{ID: wire.BasicPublish, Exchange: m.Exchange, Key: m.Key, Mandatory: !m.Delayed}
	frames = publish.Append(frames, amqpconn.Channel)
	return wire.AppendContent(frames, amqpconn.Channel, &properties, []byte(d.body(m.ID, bodyBytes)), amqpFrameMax)
}

// lastDeath returns the queue and the reason of the first entry in x-death, or "".
func lastDeath(m *amqpconn.Message) string {
	for entry := range wire.Table(m.Properties[wire.Headers]).Get("x-death").Elements {
		death := wire.Table(entry.Data)
		return string(death.Get("queue").Data) + " " + string(death.Get("reason").Data)
	}
	return ""
}
