package interop

import (
	"fmt"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

const (
	// sharedExchange is a fanout exchange to which the topic is bound, so that a message can have any routing key.
	sharedExchange = sharedName + "-in"
	amqpExchange   = "amqp.exchange"
	// amqpCount is a header that is no string, and so no header of the record.
	amqpCount     = "amqp.count"
	amqpTransient = "amqp.transient"
	amqpPrefetch  = 20
)

// amqpTexts has the properties that are free text.
var amqpTexts = []struct {
	index int
	name  string
}{
	{wire.ContentType, "amqp.content-type"}, {wire.ContentEncoding, "amqp.content-encoding"},
	{wire.CorrelationID, "amqp.correlation-id"}, {wire.ReplyTo, "amqp.reply-to"}, {wire.MessageID, "amqp.message-id"},
	{wire.Type, "amqp.type"}, {wire.AppID, "amqp.app-id"},
}

// awaitAMQP returns the next of some methods. After nil the client has hung up.
func (c *Client) awaitAMQP(ids ...wire.MethodID) (*amqpconn.Message, queueclient.Reply) {
	m := c.as.amqp.Await(append(ids, wire.ChannelClose)...)
	switch {
	case m == nil:
		return nil, queueclient.Reply{Outcome: check.Unknown}
	case m.ID == wire.ChannelClose:
		c.as.amqp.Close()
		return nil, queueclient.Reply{Outcome: check.Failed, Code: m.Code.Name(), Text: m.Text}
	}
	return m, queueclient.Reply{Outcome: check.OK}
}

// callAMQP returns the response to a method, or nil.
func (c *Client) callAMQP(m wire.Method) *amqpconn.Message {
	if !c.as.amqp.Send(&amqpconn.Message{Method: m}) {
		return nil
	}
	response, reply := c.awaitAMQP(m.ID + 1)
	c.expect(fmt.Sprintf("the AMQP method %x", m.ID), reply)
	return response
}

// bindExchange first declares the topic, as an application does with any queue.
func (c *Client) bindExchange() bool {
	return c.callAMQP(wire.Method{ID: wire.QueueDeclare, Queue: c.as.topic, Durable: true}) != nil &&
		c.callAMQP(wire.Method{ID: wire.ExchangeDeclare, Exchange: sharedExchange, Text: "fanout", Durable: true}) != nil &&
		c.callAMQP(wire.Method{ID: wire.QueueBind, Queue: c.as.topic, Exchange: sharedExchange}) != nil
}

// writeAMQP waits for the confirm of each message before it sends the next.
func (c *Client) writeAMQP(messages []*message) {
	for _, m := range messages {
		publish := c.publishOf(m)
		c.note(check.Unknown, m)
		if !c.as.amqp.Send(publish) {
			return
		}
		confirm, reply := c.awaitAMQP(wire.BasicAck, wire.BasicNack)
		if confirm != nil && confirm.ID == wire.BasicNack {
			return
		}
		c.note(reply.Outcome, m)
		if !c.expect("basic.publish", reply) {
			return
		}
	}
}

// publishOf gives a message its route and its properties.
func (c *Client) publishOf(m *message) *amqpconn.Message {
	if m.key == "" {
		m.key = c.as.topic
	} else {
		m.set(amqpExchange, sharedExchange)
	}
	out := &amqpconn.Message{
		Method: wire.Method{ID: wire.BasicPublish, Exchange: m.properties[amqpExchange], Key: m.key, Mandatory: true},
		Body:   []byte(m.body),
	}
	for _, p := range amqpTexts {
		c.drawProperties(m, p.name)
		if value := m.properties[p.name]; value != "" {
			out.Properties[p.index] = []byte(value)
		}
	}
	var table wire.Table
	for _, name := range m.headerNames() {
		table = table.With(name, wire.String(m.headers[name]))
	}
	out.Properties[wire.DeliveryMode] = []byte{2}
	if c.oneIn(2) {
		count := c.Rand.Int64N(100)
		m.set(amqpCount, fmt.Sprint(count))
		m.set(amqpTransient, "true")
		table, out.Properties[wire.DeliveryMode] = table.With("count", wire.Number(wire.KindInt, count)), []byte{1}
	}
	out.Properties[wire.Headers] = table
	return out
}

// readAMQP consumes for a moment, and acknowledges or requeues all that has arrived.
func (c *Client) readAMQP() {
	if !c.as.denied && c.callAMQP(wire.Method{ID: wire.BasicQos, Prefetch: amqpPrefetch}) == nil ||
		c.callAMQP(wire.Method{ID: wire.BasicConsume, Queue: c.as.topic, Consumer: "c"}) == nil {
		return
	}
	c.pause(min(c.wait(pick(c.Rand, 100*time.Millisecond, 400*time.Millisecond)), writeAfter+promptly))
	if c.callAMQP(wire.Method{ID: wire.BasicCancel, Consumer: "c"}) == nil {
		return
	}
	deliveries := c.as.amqp.Deliveries()
	for _, d := range deliveries {
		c.received(queueConsumers, amqp, contentOfDelivery(&d))
	}
	if len(deliveries) == 0 {
		return
	}
	verdict := wire.Method{ID: wire.BasicAck, Multiple: true}
	if c.releases() {
		verdict.ID, verdict.Requeue = wire.BasicNack, true
	}
	c.as.amqp.Send(&amqpconn.Message{Method: verdict})
}

func contentOfDelivery(d *amqpconn.Message) content {
	got := newContent(string(d.Body), d.Key)
	got.set(amqpExchange, d.Exchange)
	for _, p := range amqpTexts {
		got.set(p.name, string(d.Properties[p.index]))
	}
	if string(d.Properties[wire.DeliveryMode]) != "\x02" {
		got.set(amqpTransient, "true")
	}
	for name, v := range wire.Table(d.Properties[wire.Headers]).All {
		if n, isInt := v.Int(); isInt {
			got.set("amqp."+string(name), fmt.Sprint(n))
		} else {
			got.headers[string(name)] += string(v.Data) // so that a repeated one shows
		}
	}
	return got
}
