package queueclient

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

// The work of PublishUnconfirmed.
const (
	WorkAMQPChannels = "AMQP publishers with a channel for each message that closed cleanly"
	WorkAMQPPipeline = "AMQP pipelines without confirms that closed cleanly"
)

// pipelineDepth is enough for all the batches that a broker may have in flight to a partition.
const pipelineDepth = 60

// unconfirmed is a publisher without confirms, whose only assurance is the clean close of its connection (rule 87). Its
// messages are their numbers, and go to a queue of its own.
type unconfirmed struct {
	*AMQPClient
	queue string
	sent  int
	// sendsStored records, for the checker of queues, that a message to AMQPWork is durable.
	sendsStored []func()
}

// PublishUnconfirmed publishes on channels that it opens and closes in turn, and closes the connection. Another
// connection then requires the messages to be in order, and after a clean close to be complete. No fault excuses
// either.
func (c *AMQPClient) PublishUnconfirmed() {
	c.requests++
	u := &unconfirmed{AMQPClient: c.newNeighbour(), queue: fmt.Sprint("a-unconfirmed-", c.requests)}
	defer u.Close()
	reader := c.newNeighbour()
	defer reader.Close()
	if !u.dial() || u.call(wire.Method{ID: wire.QueueDeclare, Queue: u.queue}) == nil || !reader.dial() {
		return
	}
	work, channels, each := WorkAMQPChannels, pick(c.Rand, 2, 8), 1
	if c.oneIn(3) {
		work, channels, each = WorkAMQPPipeline, 2, pipelineDepth
	}
	clean := u.publish(channels, each) && u.call(wire.Method{ID: wire.ConnectionClose}) != nil
	if clean {
		for _, stored := range u.sendsStored {
			stored()
		}
	}
	if u.verify(reader, clean) && clean {
		c.w.Count(work)
	}
}

// newNeighbour returns another client of the same task, at the same broker or one of the next.
func (c *AMQPClient) newNeighbour() *AMQPClient {
	other := c.NewAMQPClient(c.broker + c.Rand.IntN(3))
	other.Task = c.Task
	return other
}

// publish reports whether the broker has agreed to close every channel.
func (u *unconfirmed) publish(channels, each int) bool {
	for i := range channels {
		id := pick[uint16](u.Rand, 2, 3)
		if !u.write((&wire.Method{ID: wire.ChannelOpen}).Append(nil, id)) || u.await(wire.ChannelOpenOK) == nil {
			return false
		}
		for range each {
			if !u.send(id, u.queue, strconv.Itoa(u.sent)) {
				return false
			}
			u.sent++
			if u.oneIn(8) { // so that the messages are spread over several batches
				u.pause(2 * time.Millisecond)
			}
		}
		if i == channels-1 && u.topic.ready && !u.sendWork(id) {
			return false
		}
		if !u.write((&wire.Method{ID: wire.ChannelClose}).Append(nil, id)) || u.await(wire.ChannelCloseOK) == nil {
			return false
		}
	}
	return true
}

func (u *unconfirmed) send(channel uint16, queue, body string) bool {
	frames := (&wire.Method{ID: wire.BasicPublish, Key: queue}).Append(nil, channel)
	return u.write(wire.AppendContent(frames, channel, &wire.Properties{}, []byte(body), wire.FrameMin))
}

// sendWork publishes a message that the checker of queues follows through the later faults of the run.
func (u *unconfirmed) sendWork(channel uint16) bool {
	m := []message{{value: u.NextValue()}}
	send := u.beginSends(AMQPWork, m)
	u.sendsStored = append(u.sendsStored, func() { u.endSend(send, check.OK) })
	return u.send(channel, AMQPWork, u.Body(m[0].value, 0))
}

// verify reports whether it has read the whole queue.
func (u *unconfirmed) verify(reader *AMQPClient, clean bool) bool {
	declared := reader.call(wire.Method{ID: wire.QueueDeclare, Queue: u.queue, Passive: true})
	if declared == nil {
		return false
	}
	if clean && int(declared.Messages) != u.sent {
		u.w.Fail("%s closed a connection cleanly when %s had %d of its %d messages",
			u.addr, u.queue, declared.Messages, u.sent)
	}
	got, whole := reader.readNumbers(u.queue)
	if !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) < len(got) {
		u.w.Fail("%s has the messages of one connection to %s out of order, or twice: %v", u.queue, u.addr, got)
	}
	if clean && whole && len(got) != u.sent {
		u.w.Fail("%s closed a connection cleanly, and %s has only %v of its %d messages", u.addr, u.queue, got, u.sent)
	}
	return whole && reader.call(wire.Method{ID: wire.QueueDelete, Queue: u.queue}) != nil
}

// readNumbers holds the messages of a queue, and reports whether it has reached the end.
func (c *AMQPClient) readNumbers(queue string) (numbers []int, whole bool) {
	add := func(m *amqpconn.Message) {
		n, err := strconv.Atoi(string(m.Body))
		if err != nil {
			c.w.Fail("%s delivered %q, which nobody sent", queue, m.Body)
		}
		numbers = append(numbers, n)
	}
	if !c.subscribe(queue, 0) {
		return nil, false
	}
	c.pause(200 * time.Millisecond)
	if c.call(wire.Method{ID: wire.BasicCancel, Consumer: queue}) == nil {
		return nil, false
	}
	for _, m := range c.Deliveries() {
		add(&m)
	}
	for {
		m := c.get(queue)
		if m == nil || m.ID == wire.BasicGetEmpty {
			return numbers, m != nil
		}
		add(m)
	}
}
