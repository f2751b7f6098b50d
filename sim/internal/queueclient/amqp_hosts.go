package queueclient

import (
	"slices"
	"time"

	"github.com/weirmq/weir/check"
	wire "github.com/weirmq/weir/internal/amqpwire"
)

// AMQPHost is a virtual host in which a queue and an exchange have the same names as in the default one.
const AMQPHost = "shop"

// AMQPHosted is that queue as the default virtual host sees it, from where it is drained.
const AMQPHosted = "vhost-" + AMQPHost + "--" + AMQPWork

// The work of a Guest.
const (
	WorkAMQPHosted   = "AMQP messages confirmed in a virtual host"
	WorkAMQPTimedOut = "AMQP consumers that timed out"
)

// Guest is a client in AMQPHost, which must exist.
type Guest struct{ *AMQPClient }

// Visit publishes a message with a delay and one without, and consumes at once, so that the checker sees one that
// comes early. Sometimes it hangs instead.
func (g Guest) Visit() {
	g.vhost = AMQPHost
	if !g.dial() || !g.declare() {
		return
	}
	g.publish("", 0)
	g.publish(amqpLater, pick(g.Rand, 700*time.Millisecond, 1500*time.Millisecond, 3*time.Second))
	if g.oneIn(2) {
		g.hang()
		return
	}
	for range 3 {
		list, _ := g.take(AMQPHosted, batchMax, 0)
		g.ack(AMQPHosted, list)
	}
}

func (g Guest) declare() bool {
	if slices.ContainsFunc(g.history.Queues, func(q check.Queue) bool { return q.Name == AMQPHosted }) {
		return true
	}
	direct := wire.Table{}.With("x-delayed-type", wire.String("direct"))
	for _, m := range []wire.Method{
		{ID: wire.QueueDeclare, Queue: AMQPWork, Durable: true},
		{ID: wire.ExchangeDeclare, Exchange: amqpLater, Text: "x-delayed-message", Args: direct},
		{ID: wire.QueueBind, Queue: AMQPWork, Exchange: amqpLater, Key: AMQPWork},
	} {
		if g.call(m) == nil {
			return false
		}
	}
	g.history.Queues = append(g.history.Queues, check.Queue{Name: AMQPHosted})
	return true
}

// localName returns what the client calls a queue of the history.
func (c *AMQPClient) localName(queue string) string {
	if c.vhost == AMQPHost && queue == AMQPHosted {
		return AMQPWork
	}
	return queue
}

func (g Guest) publish(exchange string, delay time.Duration) {
	if !g.open {
		return
	}
	v := g.NextValue()
	send := g.beginSends(AMQPHosted, []message{{value: v, delay: delay}})
	headers := wire.Table{}.With("x-delay", wire.Number(wire.KindInt, delay.Milliseconds()))
	g.sendAndConfirm(g.appendWithHeaders(nil, exchange, AMQPWork, headers, v), []func(){func() {
		g.endSend(send, check.OK)
		g.w.Count(WorkAMQPHosted)
	}})
}

// hang acknowledges nothing until the broker closes the channel. The checker requires that the messages come again.
func (g Guest) hang() {
	const timeout, lateness, step = 1500 * time.Millisecond, 3 * time.Second, 500 * time.Millisecond
	defer g.roam()
	defer g.Close()
	began := g.now()
	args := wire.Table{}.With("x-consumer-timeout", wire.Number(wire.KindInt, timeout.Milliseconds()))
	if g.call(wire.Method{ID: wire.BasicConsume, Queue: AMQPWork, Consumer: "c", Args: args}) == nil {
		return
	}
	for range 1 + (timeout+lateness)/step {
		g.pause(step)
		if !g.post(wire.Method{ID: wire.BasicQos}) {
			return
		}
		m := g.await(wire.BasicQosOK, wire.ChannelClose)
		waited := time.Duration(g.now() - began)
		switch {
		case m == nil || m.ID == wire.BasicQosOK && len(g.inbox) == 0:
		case m.ID == wire.BasicQosOK:
			continue
		case m.Code != wire.PreconditionFailed || waited < timeout || len(g.inbox) == 0:
			g.w.Fail("%s closed a channel with %d deliveries after %v: %s", g.addr, len(g.inbox), waited, m.Text)
		default:
			g.w.Count(WorkAMQPTimedOut)
		}
		return
	}
}
