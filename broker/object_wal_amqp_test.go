package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
)

// publishMany writes messages for a queue all at once.
func (k rabbit) publishMany(queue string, n, size int) {
	publish := amqpMethod{ID: amqpwire.BasicPublish, Key: queue}
	body := make([]byte, size)
	var frames []byte
	for range n {
		frames = amqpwire.AppendContent(publish.Append(frames, 1), 1, &amqpwire.Properties{}, body, 128<<10)
	}
	k.write(frames)
}

func (k rabbit) awaitConfirm(tag int) {
	for k.await(amqpwire.BasicAck).Tag < uint64(tag) {
	}
}

func (k rabbit) reopenChannel() {
	k.call(amqpMethod{ID: amqpwire.ChannelClose})
	k.call(amqpMethod{ID: amqpwire.ChannelOpen})
}

func (k rabbit) count(queue string) int {
	return int(k.call(amqpMethod{ID: amqpwire.QueueDeclare, Queue: queue, Passive: true}).Messages)
}

// awaitCount waits until a queue has so many messages.
func (k rabbit) awaitCount(queue string, n int) {
	for until := k.h.Now().Add(time.Minute); k.count(queue) < n && k.h.Now() < until; {
		k.sleep(20 * time.Millisecond)
	}
}

func TestAnAMQPPipelineIsLimitedOnlyByMemory(t *testing.T) {
	for _, test := range []struct {
		name, args     string
		messages, size int
		perSecond      float64
	}{
		{"small messages", "", 30_000, 100, 50_000},
		{"large messages", "", 400, 50_000, 500},
		{"a queue that rejects when full", `"x-max-length":1000000,"x-overflow":"reject-publish"`, 10_000, 100, 30_000},
	} {
		t.Run(test.name, func(t *testing.T) {
			onObjectWAL(t, func(c *wire) {
				k := rabbit{c.amqp()}
				queue := wireTopic
				if test.args != "" {
					queue = "limited"
					k.declare(queue, test.args)
				}
				k.fill(queue, "first")
				k.call(amqpMethod{ID: amqpwire.ConfirmSelect})
				c.expectRate(test.perSecond, test.messages, func() {
					k.publishMany(queue, test.messages, test.size)
					k.awaitConfirm(test.messages)
				})
			})
		})
	}
}

func TestAChannelForEachMessageWaitsForNoWrite(t *testing.T) {
	onObjectWAL(t, func(c *wire) {
		k := rabbit{c.amqp()}
		reader := k.second()
		bodies := numbered(200)
		c.expectRate(300, len(bodies), func() {
			for _, body := range bodies {
				k.reopenChannel()
				k.publishBody("", wireTopic, body)
			}
			k.call(amqpMethod{ID: amqpwire.ChannelClose})
			k.call(amqpMethod{ID: amqpwire.ConnectionClose})
		})
		assert.Equal(c.t, len(bodies), reader.count(wireTopic), "as soon as the connection has closed")
		reader.yields(wireTopic, bodies...)
	})
}

func TestAMQPMethodsWaitForNoUnrelatedWrite(t *testing.T) {
	onObjectWAL(t, func(c *wire) {
		k := rabbit{c.amqp()}
		k.declare("output", "")
		k.exchange("events", "fanout", "")
		k.bind("output", "events", "")
		k.fill(wireTopic, numbered(20)...)
		for _, m := range []amqpMethod{
			{ID: amqpwire.BasicQos, Prefetch: 1},
			k.declaration("output", ""),
			{ID: amqpwire.QueueDeclare, Queue: "output", Passive: true},
			{ID: amqpwire.ExchangeDeclare, Exchange: "events", Text: "fanout"},
			{ID: amqpwire.QueueBind, Queue: "output", Exchange: "events"},
			{ID: amqpwire.BasicGet, Queue: wireTopic, NoAck: true},
			{ID: amqpwire.BasicRecover, Requeue: true},
			{ID: amqpwire.ChannelClose},
		} {
			k.count("output") // the first count of a queue's messages loads its state, which is a write
			k.fill("output", "stored")
			k.count("output")
			k.post(amqpMethod{ID: amqpwire.BasicAck, Tag: k.hold(wireTopic)})
			k.publishBody("", "output", "unstored")
			c.expectNoWrite(fmt.Sprintf("the method %x", m.ID), func() { k.call(m) })
		}
	})
}

func TestAWorkerWaitsOnlyForCommittedAcknowledgements(t *testing.T) {
	onObjectWAL(t, func(c *wire) {
		k := rabbit{c.amqp()}
		k.fill(wireTopic, "first", "second", "third", "fourth")
		k.post(amqpMethod{ID: amqpwire.BasicAck, Tag: k.hold(wireTopic)})
		k.reopenChannel()
		k.call(amqpMethod{ID: amqpwire.TxSelect})
		k.post(amqpMethod{ID: amqpwire.BasicAck, Tag: k.hold(wireTopic)})
		began := c.h.Now()
		k.call(amqpMethod{ID: amqpwire.TxCommit})
		assert.GreaterOrEqual(c.t, c.h.Now().Sub(began), 30*time.Millisecond, "a commit promises the write")
		k.reopenChannel()
		k.call(amqpMethod{ID: amqpwire.BasicQos, Prefetch: 2})
		k.call(amqpMethod{ID: amqpwire.BasicConsume, Queue: wireTopic, Consumer: "c"})
		third := k.await(amqpwire.BasicDeliver).Tag
		k.await(amqpwire.BasicDeliver)
		c.expectNoWrite("a cancellation and a close", func() {
			k.post(amqpMethod{ID: amqpwire.BasicAck, Tag: third})
			k.call(amqpMethod{ID: amqpwire.BasicCancel, Consumer: "c"})
			k.reopenChannel()
		})
		k.yields(wireTopic, "fourth")
	})
}

func TestAConnectionFindsTheMessagesOfItsClosedChannels(t *testing.T) {
	onObjectWAL(t, func(c *wire) {
		k := rabbit{c.amqp()}
		publishTwo := func() {
			k.publishBody("", "own", "low")
			k.publishWith(amqpMethod{Key: "own"}, amqpwire.Properties{amqpwire.Priority: {1}}, "high")
			k.reopenChannel()
		}
		k.declare("own", `"x-max-priority":1`)
		publishTwo()
		assert.Equal(c.t, 2, k.count("own"))
		assert.EqualValues(c.t, 2, k.call(amqpMethod{ID: amqpwire.QueuePurge, Queue: "own"}).Messages)
		k.yields("own")

		publishTwo()
		assert.EqualValues(c.t, 1, k.call(amqpMethod{ID: amqpwire.BasicGet, Queue: "own", NoAck: true}).Messages)
		_, body := k.content()
		assert.Equal(c.t, "high", body)

		publishTwo()
		assert.EqualValues(c.t, 3, k.call(amqpMethod{ID: amqpwire.QueueDelete, Queue: "own"}).Messages)
	})
}

func TestAReusedChannelGetsNoConfirmOfItsPredecessor(t *testing.T) {
	onObjectWAL(t, func(c *wire) {
		k := rabbit{c.amqp()}
		k.call(amqpMethod{ID: amqpwire.ConfirmSelect})
		k.publishMany(wireTopic, 3, 10)
		c.expectNoWrite("closing a channel with confirms", k.reopenChannel)
		k.call(amqpMethod{ID: amqpwire.ConfirmSelect})
		k.publishMany(wireTopic, 1, 10)
		assert.EqualValues(c.t, 1, k.await(amqpwire.BasicAck).Tag)
		k.call(amqpMethod{ID: amqpwire.ConnectionClose})
	})
}

func TestAWriteThatFailsAfterItsChannelHasClosedEndsTheConnection(t *testing.T) {
	for name, work := range map[string]func(k rabbit, held uint64){
		"a message":          func(k rabbit, _ uint64) { k.publishBody("", wireTopic, "lost") },
		"an acknowledgement": func(k rabbit, held uint64) { k.post(amqpMethod{ID: amqpwire.BasicAck, Tag: held}) },
		"a message whose confirm is due": func(k rabbit, _ uint64) {
			k.call(amqpMethod{ID: amqpwire.ConfirmSelect})
			k.publishBody("", wireTopic, "lost")
		},
	} {
		t.Run(name, func(t *testing.T) {
			q := objectWALCluster(t, 2)
			q.declare(wireTopic, nil)
			q.sendBodies("input")
			leader := q.owner().m.Name()
			q.asRabbit(func(k rabbit) {
				work(k, k.hold(wireTopic))
				k.call(amqpMethod{ID: amqpwire.ChannelClose})
				q.w.Block(leader, q.via.m.Name())
				if name != "a message" { // there the failure alone must end the connection, and not the timeout of its close
					k.post(amqpMethod{ID: amqpwire.ConnectionClose})
				}
				assert.Equal(t, amqpwire.InternalError, k.await(amqpwire.ConnectionClose).Code)
			})
		})
	}
}

func TestARefusalThatNoConfirmHasReportedEndsTheConnection(t *testing.T) {
	q := objectWALCluster(t, 2)
	q.declare(wireTopic, nil)
	q.do(q.via, func(c *wire) { c.topic("small", 1, "max.message.bytes", "1000") })
	q.asRabbit(func(k rabbit) {
		k.fill("small", "first")
		k.call(amqpMethod{ID: amqpwire.ConfirmSelect})
		k.publishBody("", wireTopic, "slow")
		k.publishBody("", "small", strings.Repeat("x", 2000)) // its basic.nack has to follow the confirm above
		k.sleep(storeLatency / 2)
		k.post(amqpMethod{ID: amqpwire.ChannelClose})
		assert.Equal(t, amqpwire.InternalError, k.await(amqpwire.ConnectionClose).Code)
	})
}

func TestChannelsKeepTheirOrderThroughMoves(t *testing.T) {
	q := objectWALCluster(t, 2)
	q.declare(wireTopic, nil)
	bodies := numbered(3000)
	closed := false
	c := &wire{t: t, h: q.clients.Host(), addr: q.via.kafka()}
	c.h.Go(nil, "test", func(sc *host.Scope) {
		c.sc = sc
		k := rabbit{c.amqp()}
		for _, body := range bodies {
			k.publishBody("", wireTopic, body)
			k.reopenChannel()
		}
		k.call(amqpMethod{ID: amqpwire.ConnectionClose})
		closed = true
	})
	for range 3 {
		q.pass(400 * time.Millisecond)
		assert.False(t, closed, "the publisher outlasts the moves")
		q.beginMove(q.other(q.owner()))
		q.moved()
	}
	q.until(time.Minute, "the connection has closed", func() bool { return closed })
	assert.True(t, slices.Equal(bodies, bodiesOf(q.drain(time.Second))), "all messages are in order")
}

func TestDeadLettersMoveAtTheRateOfTheirMemory(t *testing.T) {
	onObjectWAL(t, func(c *wire) {
		const messages = 12_000
		k := rabbit{c.amqp()}
		k.declare("brief", `"x-message-ttl":1,"x-dead-letter-exchange":"","x-dead-letter-routing-key":"`+wireTopic+`"`)
		c.expectRate(4500, messages, func() {
			k.publishMany("brief", messages, 100)
			k.awaitCount(wireTopic, messages)
		})
	})
}
