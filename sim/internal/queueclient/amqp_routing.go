package queueclient

import (
	"slices"
	"time"

	"github.com/weirmq/weir/check"
	wire "github.com/weirmq/weir/internal/amqpwire"
)

// WorkAMQPRouted counts the messages of PublishRouted.
const WorkAMQPRouted = "AMQP messages routed by headers, copy keys, an alternate exchange or a delay"

const (
	amqpSorter = "sorter" // a headers exchange, whose alternate is amqpRelay
	amqpLater  = "later"  // a delayed-message exchange, which is bound to amqpSorter
)

func (c *AMQPClient) declareRoutes() bool {
	text := func(name, value string) wire.Table { return wire.Table{}.With(name, wire.String(value)) }
	wanted := text("kind", "work").With("size", wire.Number(wire.KindInt, 1))
	for _, m := range []wire.Method{
		{ID: wire.ExchangeDeclare, Exchange: amqpSorter, Text: "headers", Args: text("alternate-exchange", amqpRelay)},
		{ID: wire.QueueBind, Queue: AMQPWork, Exchange: amqpSorter, Args: wanted},
		{ID: wire.ExchangeDeclare, Exchange: amqpLater, Text: "x-delayed-message", Args: text("x-delayed-type", "fanout")},
		{ID: wire.ExchangeBind, Destination: amqpSorter, Exchange: amqpLater},
	} {
		if c.call(m) == nil {
			return false
		}
	}
	return true
}

// amqpRoute is a way to publish, and the queues that it must reach. The checker finds a copy in any other.
type amqpRoute struct {
	exchange, key string
	headers       wire.Table
	delay         time.Duration
	queues        []string
}

func (c *AMQPClient) drawRoute() amqpRoute {
	sized := func(size byte) wire.Table {
		return wire.Table{}.With("size", wire.Value{Kind: 'b', Data: []byte{size}}).With("kind", wire.String("work"))
	}
	copies := func(key string) wire.Table {
		return wire.Table{}.With(pick(c.Rand, "CC", "BCC"), wire.Array(wire.String(key), wire.String(key)))
	}
	delay := pick(c.Rand, 700*time.Millisecond, 3*time.Second)
	delayed := sized(1).With("x-delay", wire.Number(wire.KindInt, delay.Milliseconds()))
	work, both := []string{AMQPWork}, []string{AMQPWork, AMQPRetried}
	return pick(c.Rand,
		amqpRoute{exchange: pick(c.Rand, amqpSorter, amqpLater), headers: sized(1), queues: work},
		amqpRoute{exchange: amqpSorter, headers: sized(2), queues: []string{AMQPRetried}},
		amqpRoute{key: AMQPWork, headers: copies(AMQPRetried), queues: both},
		amqpRoute{exchange: amqpExchange, key: pick(c.Rand, "none", "both.a"), headers: copies("both.b"), queues: both},
		amqpRoute{exchange: amqpLater, headers: delayed, delay: delay, queues: work})
}

// PublishRouted sends messages whose queues depend on their headers. It needs feature level 7.
func (c *AMQPClient) PublishRouted() {
	if !c.prepare() || !c.routed && !c.declareRoutes() {
		return
	}
	c.routed = true
	var frames []byte
	var confirms []func()
	for range pick(c.Rand, 2, 4) {
		route, v := c.drawRoute(), c.NextValue()
		confirmed := c.w.FansOut(v, len(route.queues))
		var sends []int
		for _, queue := range route.queues {
			sends = append(sends, c.beginSends(queue, []message{{value: v, delay: route.delay}}))
		}
		frames = c.appendWithHeaders(frames, route.exchange, route.key, route.headers, v)
		confirms = append(confirms, func() {
			for _, send := range sends {
				c.endSend(send, check.OK)
			}
			confirmed()
			c.w.Count(WorkAMQPRouted)
		})
	}
	c.sendAndConfirm(frames, confirms)
}

func (c *AMQPClient) wasDelayed(v check.Value) bool {
	return slices.ContainsFunc(c.history.Sends, func(s check.QueueSend) bool { return s.Value == v && s.Delay > 0 })
}
