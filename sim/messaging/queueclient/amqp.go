package queueclient

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
)

// The queues of the AMQP clients, each in the topic of its name.
const (
	AMQPWork    = "a-work"
	AMQPRetried = "a-retried"      // dead-letters what is rejected
	AMQPDead    = "a-retried-dead" // through amq.fanout
)

// The work of the AMQP clients that the checker does not see.
const (
	WorkAMQPFannedOut = "AMQP messages confirmed for two queues"
	WorkAMQPMultiple  = "AMQP messages kept behind a multiple acknowledgement"
	WorkAMQPCommitted = "AMQP transactions that stored messages"
	WorkAMQPExclusive = "AMQP messages routed to a new exclusive queue"
)

const (
	amqpExchange = "events" // a topic exchange. The key "both.*" reaches AMQPWork, and AMQPRetried through amqpRelay
	amqpRelay    = "relay"
	// amqpLease is how long a broker that has vanished keeps its clients' messages at least.
	amqpLease = 30 * time.Second
)

// NewAMQPRun returns a Run for AMQP clients.
func NewAMQPRun(w World) *Run {
	r := &Run{w: w}
	r.history.Queues = []msgcheck.Queue{{Name: AMQPWork}, {Name: AMQPRetried, DeadLetter: AMQPDead}, {Name: AMQPDead}}
	return r
}

// IsExclusive reports whether a topic is that of an exclusive queue, which ends with its connection.
func IsExclusive(topic string) bool { return strings.HasPrefix(topic, "amq.gen-") }

// prepare connects, sometimes anew, and declares the queues unless a client has.
func (c *AMQPClient) prepare() bool {
	if c.oneIn(5) {
		c.leave()
	}
	if !c.open {
		c.tx = c.oneIn(4)
	}
	if !c.dial() {
		return false
	}
	if c.topic.ready {
		return true
	}
	deadLetters := wire.Table{}.With("x-dead-letter-exchange", wire.String("amq.fanout"))
	for _, m := range []wire.Method{
		{ID: wire.ExchangeDeclare, Exchange: amqpExchange, Text: "topic", Durable: true},
		{ID: wire.QueueDeclare, Queue: AMQPWork, Durable: true}, {ID: wire.QueueDeclare, Queue: AMQPDead, Durable: true},
		{ID: wire.QueueDeclare, Queue: AMQPRetried, Durable: true, Args: deadLetters},
		{ID: wire.QueueBind, Queue: AMQPDead, Exchange: "amq.fanout"},
		{ID: wire.QueueBind, Queue: AMQPWork, Exchange: amqpExchange, Key: "both.*"},
		{ID: wire.ExchangeDeclare, Exchange: amqpRelay, Text: "fanout", Internal: true},
		{ID: wire.ExchangeBind, Destination: amqpRelay, Exchange: amqpExchange, Key: "both.#"},
		{ID: wire.QueueBind, Queue: AMQPRetried, Exchange: amqpRelay},
	} {
		if c.call(m) == nil {
			return false
		}
	}
	c.topic.ready = true
	return true
}

// leave ends the channel in one of the ways that applications do, and hangs up.
func (c *AMQPClient) leave() {
	switch way := c.Rand.IntN(5); {
	case !c.open:
	case way == 0:
		c.call(wire.Method{ID: wire.ConnectionClose})
	case way == 1:
		c.call(wire.Method{ID: wire.ChannelClose})
	case way == 2: // a mistake makes the broker close it
		if c.post(wire.Method{ID: wire.BasicAck, Tag: math.MaxInt32}) {
			c.await(wire.ChannelClose)
		}
	}
	c.Close()
	c.roam()
}

// appendPublish appends a mandatory message, which may take several frames.
func (c *AMQPClient) appendPublish(frames []byte, exchange, key string, v check.Value) []byte {
	c.published++
	publish := wire.Method{ID: wire.BasicPublish, Exchange: exchange, Key: key, Mandatory: true}
	body := c.Body(v, pick(c.Rand, 0, 100, 100, wire.FrameMin))
	return append(frames, amqpconn.EncodeContent(publish, wire.Properties{}, []byte(body))...)
}

// Publish sends some messages at once, each to one queue or to two, and waits for their confirms.
func (c *AMQPClient) Publish() {
	if !c.prepare() || c.tx && c.oneIn(2) && !c.publishAndRollBack() {
		return
	}
	var frames []byte
	var confirms []func()
	for range pick(c.Rand, 1, 2, 5) {
		m := []message{{value: c.NextValue()}}
		if queue := pick(c.Rand, AMQPWork, AMQPRetried, "", ""); queue != "" {
			send := c.beginSends(queue, m)
			frames = c.appendPublish(frames, "", queue, m[0].value)
			confirms = append(confirms, func() { c.endSend(send, check.OK) })
			continue
		}
		confirmed, work, retried := c.w.FansOut(m[0].value, 2), c.beginSends(AMQPWork, m), c.beginSends(AMQPRetried, m)
		frames = c.appendPublish(frames, amqpExchange, "both.key", m[0].value)
		confirms = append(confirms, func() {
			c.endSend(work, check.OK)
			c.endSend(retried, check.OK)
			confirmed()
			c.w.Count(WorkAMQPFannedOut)
		})
	}
	c.sendAndConfirm(frames, confirms)
}

// sendAndConfirm has a function for each message in frames, and calls those whose messages are known to be durable.
func (c *AMQPClient) sendAndConfirm(frames []byte, confirms []func()) {
	switch {
	case !c.write(frames):
	case !c.tx:
		c.awaitConfirms(confirms)
	case c.commit():
		for _, confirm := range confirms {
			confirm()
		}
		c.w.Count(WorkAMQPCommitted)
	}
}

// publishAndRollBack sends a message that nobody may receive.
func (c *AMQPClient) publishAndRollBack() bool {
	m := []message{{value: c.NextValue()}}
	c.endSend(c.beginSends(AMQPWork, m), check.Failed)
	return c.write(c.appendPublish(nil, "", AMQPWork, m[0].value)) && c.call(wire.Method{ID: wire.TxRollback}) != nil
}

// awaitConfirms has a function for each of the latest messages, and calls those whose messages are confirmed.
func (c *AMQPClient) awaitConfirms(confirms []func()) {
	first := c.published + 1 - uint64(len(confirms))
	for next := first; next <= c.published; {
		m := c.await(wire.BasicAck, wire.BasicNack)
		if m == nil {
			return
		}
		if m.Tag < next || m.Tag > c.published || m.Tag > next && !m.Multiple {
			c.w.Fail("%s confirmed message %d, when %d to %d were waiting", c.addr, m.Tag, next, c.published)
			return
		}
		for ; next <= m.Tag; next++ {
			if m.ID == wire.BasicAck {
				confirms[next-first]()
			}
		}
	}
}

// held is a delivery on the client's channel.
type held struct {
	tag      uint64
	delivery int // an index into the history
}

// take consumes for a moment, and holds the messages for another. It records them only if the channel has outlasted
// that, because a broker that ends a channel gives its messages to others before the client knows.
func (c *AMQPClient) take(queue string, prefetch int, hold time.Duration) (list []held, ok bool) {
	call := c.now()
	if c.call(wire.Method{ID: wire.BasicQos, Prefetch: uint16(prefetch)}) == nil ||
		c.call(wire.Method{ID: wire.BasicConsume, Queue: queue, Consumer: "c"}) == nil {
		return nil, false
	}
	c.pause(pick(c.Rand, 50*time.Millisecond, 400*time.Millisecond))
	if c.call(wire.Method{ID: wire.BasicCancel, Consumer: "c"}) == nil {
		return nil, false
	}
	messages, received := c.Deliveries(), c.now()
	if len(messages) > prefetch {
		c.w.Fail("%s delivered %d messages with a prefetch count of %d", c.addr, len(messages), prefetch)
	}
	c.pause(hold)
	heldUntil := c.now()
	if !c.sync() {
		return nil, false
	}
	c.requests++
	for _, m := range messages {
		v, known := c.ValueIn(m.Body)
		if !known {
			c.w.Fail("%s delivered %q, which nobody sent", queue, m.Body)
		}
		d := len(c.history.Deliveries)
		list = append(list, held{m.Tag, d})
		// AMQP does not count deliveries, so their times stand in for the counts.
		c.history.Deliveries = append(c.history.Deliveries, msgcheck.QueueDelivery{Queue: queue, Value: v,
			Count: int(received), Lease: int64(amqpLease), Request: c.requests, Call: call, Return: received})
		// A dead letter may be stored twice, and each copy has a first delivery.
		earlier := c.previous(d, c.history.Deliveries[d].Queue)
		storedOnce := queue != AMQPDead
		if !m.Redelivered && storedOnce && earlier >= 0 && c.history.Deliveries[earlier].Return < call {
			c.w.Fail("%s delivered %s from %s again, without the flag redelivered", c.addr, v, queue)
		}
		c.history.Acks = append(c.history.Acks,
			msgcheck.QueueAck{Queue: queue, Delivery: d, Outcome: check.Unknown, Call: heldUntil, Return: check.NoReturn})
	}
	return list, true
}

// ack acknowledges the first messages of a list at once, and reports whether that is known to be durable.
func (c *AMQPClient) ack(queue string, list []held) bool {
	if len(list) == 0 {
		return true
	}
	first := len(c.history.Acks)
	for _, h := range list {
		c.history.Acks = append(c.history.Acks, msgcheck.QueueAck{Queue: queue, Delivery: h.delivery, Delete: true,
			Outcome: check.Unknown, Call: c.now(), Return: check.NoReturn})
	}
	ack := wire.Method{ID: wire.BasicAck, Tag: list[len(list)-1].tag, Multiple: len(list) > 1}
	if !c.post(ack) || !c.commit() {
		return false
	}
	for i := range list {
		c.history.Acks[first+i].Outcome, c.history.Acks[first+i].Return = check.OK, c.now()
	}
	return true
}

// Consume takes some messages and acknowledges the first. It requeues or rejects the others, or leaves with them.
func (c *AMQPClient) Consume() {
	if !c.prepare() {
		return
	}
	queue := pick(c.Rand, AMQPWork, AMQPWork, AMQPRetried, AMQPRetried, AMQPDead)
	list, _ := c.take(queue, pick(c.Rand, 1, 4, batchMax), pick(c.Rand, 0, 300*time.Millisecond))
	if c.tx && c.oneIn(2) && c.post(wire.Method{ID: wire.BasicAck, Multiple: true}) {
		c.call(wire.Method{ID: wire.TxRollback})
	}
	n := c.Rand.IntN(len(list) + 1)
	if !c.ack(queue, list[:n]) || n == len(list) {
		return
	}
	if n > 1 {
		c.w.Count(WorkAMQPMultiple)
	}
	if c.oneIn(2) {
		c.leave()
		return
	}
	c.post(wire.Method{ID: wire.BasicNack, Multiple: true, Requeue: queue != AMQPRetried || c.oneIn(3)})
	if c.tx {
		c.commit()
	}
}

// UseExclusive declares and binds an exclusive queue, and requires that a message which another connection publishes
// next reaches it. The queue stays for as long as the connection.
func (c *AMQPClient) UseExclusive() {
	if !c.prepare() {
		return
	}
	declared := c.call(wire.Method{ID: wire.QueueDeclare, Exclusive: true})
	if declared == nil {
		return
	}
	queue := declared.Queue
	other := c.NewAMQPClient(c.broker + 1)
	other.Task = c.Task
	defer other.Close()
	if !other.dial() || c.call(wire.Method{ID: wire.QueueBind, Queue: queue, Exchange: amqpExchange, Key: queue}) == nil {
		return
	}
	v := c.NextValue()
	if !other.write(other.appendPublish(nil, amqpExchange, queue, v)) {
		return
	}
	outcome := other.await(wire.BasicAck, wire.BasicNack, wire.BasicReturn)
	get := wire.Method{ID: wire.BasicGet, Queue: queue, NoAck: true}
	if outcome == nil || outcome.ID == wire.BasicNack || !c.post(get) {
		return
	}
	switch got := c.await(wire.BasicGetOK, wire.BasicGetEmpty, wire.ChannelClose); {
	case got == nil:
	case got.ID == wire.ChannelClose && got.Code == wire.NotFound: // its broker is fenced, and does not know yet
		c.fail()
	case got.ID == wire.BasicGetEmpty && outcome.ID == wire.BasicAck:
		// A lost response of the queue's leader leaves a lease that nobody holds.
	case got.ID != wire.BasicGetOK:
		c.w.Fail("%s was confirmed by %s after %s was bound, and is not in it. %s", v, other.addr, queue, got.Text)
	default:
		c.w.Count(WorkAMQPExclusive)
	}
}

// sweep takes from each queue, and returns how many messages that were.
func (c *AMQPClient) sweep(acknowledge bool) (n int, _ error) {
	for _, q := range c.history.Queues {
		if !c.prepare() {
			return n, errRequest
		}
		list, ok := c.take(q.Name, 100, 0)
		if !ok || acknowledge && !c.ack(q.Name, list) {
			return n, fmt.Errorf("consume %s: %w", q.Name, errRequest)
		}
		n += len(list)
	}
	return n, nil
}

// Drain acknowledges messages until none that was confirmed is left, or none has come for longer than a lease. It
// leaves it to the checker to call the rest lost.
func (c *AMQPClient) Drain() error {
	for quietSince := c.now(); ; c.pause(2 * drainPause) {
		n, err := c.sweep(true)
		if err != nil {
			return errors.Join(err, c.Scope.Err())
		}
		if n > 0 {
			quietSince = c.now()
		}
		overdue := c.now()-quietSince > int64(amqpLease+drainQuiet)
		if len(c.history.Pending(c.now())) == 0 || overdue {
			c.history.DrainedAt = c.now()
			return nil
		}
	}
}

// ReadBack looks into every queue, so that the checker sees an acknowledged message that has come back.
func (c *AMQPClient) ReadBack() error {
	_, err := c.sweep(false)
	return err
}
