package interop

import (
	"fmt"

	wire "github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/sim/internal/queueclient"
)

// amqp sends a method, and requires the id of its response unless that is 0. It returns the response, which is empty
// once the lifecycle has stopped.
func (l *lifecycle) amqp(m wire.Method, want wire.MethodID) *queueclient.AMQPMessage {
	var response *queueclient.AMQPMessage
	if !l.stopped {
		response = l.callAMQP(m)
	}
	// A fault may leave a lease that nobody holds.
	l.stopped = response == nil || response.ID == wire.BasicNack || response.ID == wire.BasicGetEmpty
	if l.stopped {
		l.as.amqp.Close() // a confirm may be due
		return &queueclient.AMQPMessage{}
	}
	if want != 0 && response.ID != want {
		l.w.Violated("the AMQP method %+v has the response %x, not %x", m, response.ID, want)
	}
	return response
}

// publish sends an empty message, and requires that it is routed, or else returned.
func (l *lifecycle) publish(exchange, key string, routed bool) {
	m := wire.Method{ID: wire.BasicPublish, Exchange: exchange, Key: key, Mandatory: true}
	if routed {
		l.amqp(m, wire.BasicAck)
		return
	}
	l.amqp(m, wire.BasicReturn)
	l.stopped = l.stopped || l.as.amqp.Await(wire.BasicAck) == nil
}

func (l *lifecycle) amqpRefuses(code wire.Code, m wire.Method) {
	l.stopped = l.stopped || !l.as.amqp.Send(&queueclient.AMQPMessage{Method: m})
	if !l.stopped {
		_, reply := l.awaitAMQP(responsesTo(m.ID)...)
		l.requireRefused(fmt.Sprintf("the AMQP method %+v", m), reply, code.Name())
	}
}

// amqpQueue binds a queue through two exchanges, redelivers its message, and undoes it all.
func (l *lifecycle) amqpQueue() {
	queue, front, back := l.name, l.name+"-front", l.name+"-back"
	arguments := wire.Table{}.With("x-queue-type", wire.String("quorum")).
		With("x-message-ttl", wire.Number(wire.KindInt, 1000*sessionExpiry))
	declare := wire.Method{ID: wire.QueueDeclare, Queue: queue, Durable: true, Args: arguments}
	l.amqp(declare, 0)
	l.amqp(declare, 0)
	l.amqp(wire.Method{ID: wire.ExchangeDeclare, Exchange: front, Text: "topic"}, 0)
	l.amqp(wire.Method{ID: wire.ExchangeDeclare, Exchange: back, Text: "direct"}, 0)
	l.amqp(wire.Method{ID: wire.ExchangeDeclare, Exchange: back, Passive: true}, 0)
	link := wire.Method{ID: wire.ExchangeBind, Exchange: front, Destination: back, Key: "a.*"}
	binding := wire.Method{ID: wire.QueueBind, Exchange: back, Queue: queue, Key: "a.b"}
	l.amqp(link, 0)
	l.amqp(binding, 0)
	l.publish(front, "a.c", false)
	l.publish(front, "a.b", true)
	get := wire.Method{ID: wire.BasicGet, Queue: queue}
	l.amqp(get, wire.BasicGetOK)
	l.amqp(wire.Method{ID: wire.BasicRecover, Requeue: true}, 0)
	get.NoAck = true
	again := l.amqp(get, wire.BasicGetOK)
	count, _ := wire.Table(again.Properties[wire.Headers]).Get("x-delivery-count").Int()
	if !l.stopped && (again.Exchange != front || again.Key != "a.b" || !again.Redelivered || count < 1) {
		l.w.Violated("the second delivery from %s is %+v", queue, again)
	}
	l.amqp(wire.Method{ID: wire.QueuePurge, Queue: queue}, 0)
	link.ID, binding.ID = wire.ExchangeUnbind, wire.QueueUnbind
	l.amqp(link, 0)
	l.publish(front, "a.b", false)
	l.amqp(binding, 0)
	l.publish(back, "a.b", false)
	l.amqp(wire.Method{ID: wire.ExchangeDelete, Exchange: front, IfUnused: true}, 0)
	l.amqp(wire.Method{ID: wire.ExchangeDelete, Exchange: back}, 0)
	l.amqp(wire.Method{ID: wire.QueueDelete, Queue: queue, IfUnused: true}, 0)
	l.amqpRefuses(wire.NotFound, wire.Method{ID: wire.QueueDeclare, Queue: queue, Passive: true})
}

// amqpMistakes sends what closes a channel.
func (l *lifecycle) amqpMistakes() {
	declare := func(argument string, v wire.Value) wire.Method {
		return wire.Method{ID: wire.QueueDeclare, Queue: l.name, Args: wire.Table{}.With(argument, v)}
	}
	one := wire.Number(wire.KindInt, 1)
	for _, row := range some(l, []struct {
		code   wire.Code
		method wire.Method
	}{
		{wire.PreconditionFailed, declare("x-max-age", one)},
		{wire.PreconditionFailed, declare("x-expires", wire.String("soon"))},
		{wire.PreconditionFailed, declare("x-delivery-limit", wire.String("one"))},
		{wire.PreconditionFailed, declare("x-dead-letter-routing-key", wire.String("a"))},
		{wire.PreconditionFailed, wire.Method{ID: wire.QueueDeclare, Queue: l.as.topic, AutoDelete: true}},
		{wire.PreconditionFailed, wire.Method{ID: wire.ExchangeDeclare, Exchange: l.name, Text: "x-random"}},
		{wire.PreconditionFailed, wire.Method{ID: wire.ExchangeDeclare, Exchange: sharedExchange, Text: "topic"}},
		{wire.PreconditionFailed, wire.Method{ID: wire.ExchangeDelete, Exchange: sharedExchange, IfUnused: true}},
		{wire.AccessRefused, wire.Method{ID: wire.ExchangeDeclare, Exchange: "amq.mine", Text: "topic"}},
		{wire.AccessRefused, wire.Method{ID: wire.ExchangeDelete, Exchange: "amq.topic"}},
		{wire.AccessRefused, wire.Method{ID: wire.QueueBind, Queue: l.as.topic}},
		{wire.NotFound, wire.Method{ID: wire.BasicConsume, Queue: l.name}},
		{wire.NotFound, wire.Method{ID: wire.BasicPublish, Exchange: l.name}},
	}) {
		l.amqpRefuses(row.code, row.method)
	}
}
