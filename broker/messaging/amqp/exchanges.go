package amqp

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

const (
	delayedType       = "x-delayed-message"
	delayedArgument   = "x-delayed-type"
	alternateArgument = "alternate-exchange"
)

// routingOf returns what an exchange.declare asks for.
func (t *topology) routingOf(m *wire.Method) (bus.Routing, error) {
	alternate := m.Args.Get(alternateArgument)
	r := bus.Routing{
		Type: m.Text, AutoDelete: m.AutoDelete, Internal: m.Internal, Transient: !m.Durable,
		Delayed: m.Text == delayedType, Alternate: string(alternate.Data),
	}
	if r.Delayed {
		r.Type = string(m.Args.Get(delayedArgument).Data)
	}
	known := slices.Contains([]string{bus.Direct, bus.Fanout, bus.Topic, bus.Headers}, r.Type)
	switch predefined := bus.PredefinedType(m.Exchange); {
	case m.Exchange == "":
		return r, errDefaultExchange
	case predefined != "":
		return r, t.checkSameExchange(m.Exchange, r, bus.Routing{Type: predefined})
	case strings.HasPrefix(m.Exchange, reservedPrefix):
		return r, errReserved("exchange", m.Exchange)
	case !known && r.Delayed:
		return r, precondition("invalid arg '%s': it must be direct, fanout, topic or headers", delayedArgument)
	case !known:
		return r, precondition("unknown exchange type '%.100s'; direct, fanout, topic, headers and %s are supported",
			m.Text, delayedType)
	case alternate.Kind != 0 && (alternate.Kind != wire.KindString || !isName(r.Alternate)):
		return r, precondition("invalid arg '%s': it must name an exchange other than the default", alternateArgument)
	}
	return r, nil
}

func isName(text string) bool {
	return text != "" && len(text) <= wire.ShortMax && utf8.ValidString(text)
}

func typeOf(r bus.Routing) string {
	if r.Delayed {
		return delayedType
	}
	return r.Type
}

func (t *topology) checkSameExchange(name string, want, found bus.Routing) error {
	arguments := func(r bus.Routing) []argument {
		return []argument{
			{"type", typeOf(r)}, {delayedArgument, r.Type}, {"durable", strconv.FormatBool(!r.Transient)},
			{"auto_delete", strconv.FormatBool(r.AutoDelete)}, {"internal", strconv.FormatBool(r.Internal)},
			{alternateArgument, r.Alternate},
		}
	}
	return t.checkEquivalent("exchange", name, arguments(want), arguments(found))
}

func (t *topology) findExchange(name string) (bus.Routing, error) {
	if name == "" {
		return bus.Routing{}, errDefaultExchange
	}
	if kind := bus.PredefinedType(name); kind != "" {
		return bus.Routing{Type: kind}, nil
	}
	return t.bus.Routes().Describe(t.sc, name)
}

func (t *topology) declareExchange(m *wire.Method) error {
	if m.Passive {
		_, err := t.findExchange(m.Exchange)
		return err
	}
	want, err := t.routingOf(m)
	if err != nil || bus.PredefinedType(m.Exchange) != "" {
		return err
	}
	found, err := t.bus.Routes().Declare(t.sc, m.Exchange, want)
	if found.Type == "" {
		return err
	}
	return cmp.Or(t.checkSameExchange(m.Exchange, want, found), err)
}

func (t *topology) deleteExchange(name string, ifUnused bool) error {
	switch {
	case name == "":
		return errDefaultExchange
	case strings.HasPrefix(name, reservedPrefix):
		return errReserved("exchange", name)
	}
	return t.bus.Routes().Delete(t.sc, name, ifUnused)
}

func (ch *channel) declareExchange(m *wire.Method) error {
	return ch.reply(m, wire.Method{ID: wire.ExchangeDeclareOK}, ch.c.declareExchange(m))
}

func (ch *channel) deleteExchange(m *wire.Method) error {
	err := ch.c.deleteExchange(m.Exchange, m.IfUnused)
	return ch.reply(m, wire.Method{ID: wire.ExchangeDeleteOK}, unlessNotFound(err))
}

// checkEnds refuses a binding of the default exchange, or of another connection's queue.
func (t *topology) checkEnds(e bus.Edge) (err error) {
	switch {
	case e.Exchange == "" || e.ToExchange && e.Destination == "":
		err = errDefaultExchange
	case !e.ToExchange:
		_, err = t.lookUp(e.Destination)
	}
	return err
}

func (t *topology) bind(e bus.Edge) error {
	if err := t.checkEnds(e); err != nil {
		return err
	}
	return t.bus.Routes().Bind(t.sc, e)
}

func (t *topology) unbind(e bus.Edge) error {
	if err := t.checkEnds(e); err != nil {
		return err
	}
	return t.bus.Routes().Unbind(t.sc, e)
}

// changeBinding serves bind and unbind, of queues and of exchanges.
func (ch *channel) changeBinding(m *wire.Method) error {
	e := bus.Edge{Exchange: m.Exchange, Destination: cmp.Or(m.Queue, ch.lastQueue), Key: m.Key, Args: m.Args}
	switch {
	case m.ID == wire.ExchangeBind || m.ID == wire.ExchangeUnbind:
		e.Destination, e.ToExchange = m.Destination, true
	case e.Destination == "":
		return errNoLastQueue
	case m.Queue == "" && m.Key == "":
		e.Key = ch.lastQueue
	}
	switch m.ID {
	case wire.QueueBind:
		return ch.reply(m, wire.Method{ID: wire.QueueBindOK}, ch.c.bind(e))
	case wire.ExchangeBind:
		return ch.reply(m, wire.Method{ID: wire.ExchangeBindOK}, ch.c.bind(e))
	case wire.QueueUnbind:
		return ch.reply(m, wire.Method{ID: wire.QueueUnbindOK}, unlessNotFound(ch.c.unbind(e)))
	}
	return ch.reply(m, wire.Method{ID: wire.ExchangeUnbindOK}, unlessNotFound(ch.c.unbind(e)))
}
