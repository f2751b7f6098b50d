package amqp_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
)

// publishMany writes messages for a queue all at once.
func publishMany(k testrig.AMQPClient, queue string, n, size int) {
	publish := amqpMethod{ID: amqpwire.BasicPublish, Key: queue}
	body := make([]byte, size)
	var frames []byte
	for range n {
		frames = amqpwire.AppendContent(publish.Append(frames, 1), 1, &amqpwire.Properties{}, body, 128<<10)
	}
	k.Write(frames)
}

func reopenChannel(k testrig.AMQPClient) {
	k.Call(amqpMethod{ID: amqpwire.ChannelClose})
	k.Call(amqpMethod{ID: amqpwire.ChannelOpen})
}

func messageCount(k testrig.AMQPClient, queue string) int {
	return int(k.Call(amqpMethod{ID: amqpwire.QueueDeclare, Queue: queue, Passive: true}).Messages)
}

// awaitCount waits until a queue has so many messages.
func awaitCount(k testrig.AMQPClient, queue string, n int) {
	for until := k.Host.Now().Add(time.Minute); messageCount(k, queue) < n && k.Host.Now() < until; {
		k.Sleep(20 * time.Millisecond)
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
			testrig.OnObjectWAL(t, func(c *testrig.Client) {
				k := c.AMQP()
				queue := testrig.Topic
				if test.args != "" {
					queue = "limited"
					k.Declare(queue, test.args)
				}
				k.Fill(queue, "first")
				k.Call(amqpMethod{ID: amqpwire.ConfirmSelect})
				c.ExpectRate(test.perSecond, test.messages, func() {
					publishMany(k, queue, test.messages, test.size)
					k.AwaitConfirm(test.messages)
				})
			})
		})
	}
}

func TestAChannelForEachMessageWaitsForNoWrite(t *testing.T) {
	testrig.OnObjectWAL(t, func(c *testrig.Client) {
		k := c.AMQP()
		reader := k.Second()
		bodies := testrig.Numbered(200)
		c.ExpectRate(300, len(bodies), func() {
			for _, body := range bodies {
				reopenChannel(k)
				k.PublishBody("", testrig.Topic, body)
			}
			k.Call(amqpMethod{ID: amqpwire.ChannelClose})
			k.Call(amqpMethod{ID: amqpwire.ConnectionClose})
		})
		assert.Equal(c.T, len(bodies), messageCount(reader, testrig.Topic), "as soon as the connection has closed")
		reader.Yields(testrig.Topic, bodies...)
	})
}

func TestAMQPMethodsWaitForNoUnrelatedWrite(t *testing.T) {
	testrig.OnObjectWAL(t, func(c *testrig.Client) {
		k := c.AMQP()
		k.Declare("output", "")
		k.Exchange("events", "fanout", "")
		k.Bind("output", "events", "")
		k.Fill(testrig.Topic, testrig.Numbered(20)...)
		for _, m := range []amqpMethod{
			{ID: amqpwire.BasicQos, Prefetch: 1},
			k.Declaration("output", ""),
			{ID: amqpwire.QueueDeclare, Queue: "output", Passive: true},
			{ID: amqpwire.ExchangeDeclare, Exchange: "events", Text: "fanout"},
			{ID: amqpwire.QueueBind, Queue: "output", Exchange: "events"},
			{ID: amqpwire.BasicGet, Queue: testrig.Topic, NoAck: true},
			{ID: amqpwire.BasicRecover, Requeue: true},
			{ID: amqpwire.ChannelClose},
		} {
			messageCount(k, "output") // the first count of a queue's messages loads its state, which is a write
			k.Fill("output", "stored")
			messageCount(k, "output")
			k.Post(amqpMethod{ID: amqpwire.BasicAck, Tag: k.Hold(testrig.Topic)})
			k.PublishBody("", "output", "unstored")
			c.ExpectNoWrite(fmt.Sprintf("the method %x", m.ID), func() { k.Call(m) })
		}
	})
}

func TestAWorkerWaitsOnlyForCommittedAcknowledgements(t *testing.T) {
	testrig.OnObjectWAL(t, func(c *testrig.Client) {
		k := c.AMQP()
		k.Fill(testrig.Topic, "first", "second", "third", "fourth")
		k.Post(amqpMethod{ID: amqpwire.BasicAck, Tag: k.Hold(testrig.Topic)})
		reopenChannel(k)
		k.Call(amqpMethod{ID: amqpwire.TxSelect})
		k.Post(amqpMethod{ID: amqpwire.BasicAck, Tag: k.Hold(testrig.Topic)})
		began := c.Host.Now()
		k.Call(amqpMethod{ID: amqpwire.TxCommit})
		assert.GreaterOrEqual(c.T, c.Host.Now().Sub(began), 30*time.Millisecond, "a commit promises the write")
		reopenChannel(k)
		k.Call(amqpMethod{ID: amqpwire.BasicQos, Prefetch: 2})
		k.Call(amqpMethod{ID: amqpwire.BasicConsume, Queue: testrig.Topic, Consumer: "c"})
		third := k.Await(amqpwire.BasicDeliver).Tag
		k.Await(amqpwire.BasicDeliver)
		c.ExpectNoWrite("a cancellation and a close", func() {
			k.Post(amqpMethod{ID: amqpwire.BasicAck, Tag: third})
			k.Call(amqpMethod{ID: amqpwire.BasicCancel, Consumer: "c"})
			reopenChannel(k)
		})
		k.Yields(testrig.Topic, "fourth")
	})
}

func TestAConnectionFindsTheMessagesOfItsClosedChannels(t *testing.T) {
	testrig.OnObjectWAL(t, func(c *testrig.Client) {
		k := c.AMQP()
		publishTwo := func() {
			k.PublishBody("", "own", "low")
			k.PublishWith(amqpMethod{Key: "own"}, amqpwire.Properties{amqpwire.Priority: {1}}, "high")
			reopenChannel(k)
		}
		k.Declare("own", `"x-max-priority":1`)
		publishTwo()
		assert.Equal(c.T, 2, messageCount(k, "own"))
		assert.EqualValues(c.T, 2, k.Call(amqpMethod{ID: amqpwire.QueuePurge, Queue: "own"}).Messages)
		k.Yields("own")

		publishTwo()
		assert.EqualValues(c.T, 1, k.Call(amqpMethod{ID: amqpwire.BasicGet, Queue: "own", NoAck: true}).Messages)
		_, body := k.Content()
		assert.Equal(c.T, "high", body)

		publishTwo()
		assert.EqualValues(c.T, 3, k.Call(amqpMethod{ID: amqpwire.QueueDelete, Queue: "own"}).Messages)
	})
}

func TestAReusedChannelGetsNoConfirmOfItsPredecessor(t *testing.T) {
	testrig.OnObjectWAL(t, func(c *testrig.Client) {
		k := c.AMQP()
		k.Call(amqpMethod{ID: amqpwire.ConfirmSelect})
		publishMany(k, testrig.Topic, 3, 10)
		c.ExpectNoWrite("closing a channel with confirms", func() { reopenChannel(k) })
		k.Call(amqpMethod{ID: amqpwire.ConfirmSelect})
		publishMany(k, testrig.Topic, 1, 10)
		assert.EqualValues(c.T, 1, k.Await(amqpwire.BasicAck).Tag)
		k.Call(amqpMethod{ID: amqpwire.ConnectionClose})
	})
}

func TestAWriteThatFailsAfterItsChannelHasClosedEndsTheConnection(t *testing.T) {
	for name, work := range map[string]func(k testrig.AMQPClient, held uint64){
		"a message": func(k testrig.AMQPClient, _ uint64) { k.PublishBody("", testrig.Topic, "lost") },
		"an acknowledgement": func(k testrig.AMQPClient, held uint64) {
			k.Post(amqpMethod{ID: amqpwire.BasicAck, Tag: held})
		},
		"a message whose confirm is due": func(k testrig.AMQPClient, _ uint64) {
			k.Call(amqpMethod{ID: amqpwire.ConfirmSelect})
			k.PublishBody("", testrig.Topic, "lost")
		},
	} {
		t.Run(name, func(t *testing.T) {
			q := testrig.NewObjectWALCluster(t, 2)
			q.Declare(testrig.Topic, nil)
			q.SendBodies("input")
			leader := q.Owner().Machine.Name()
			q.WithAMQP(func(k testrig.AMQPClient) {
				work(k, k.Hold(testrig.Topic))
				k.Call(amqpMethod{ID: amqpwire.ChannelClose})
				q.World.Block(leader, q.Via.Machine.Name())
				if name != "a message" { // there the failure alone must end the connection, and not the timeout of its close
					k.Post(amqpMethod{ID: amqpwire.ConnectionClose})
				}
				assert.Equal(t, amqpwire.InternalError, k.Await(amqpwire.ConnectionClose).Code)
			})
		})
	}
}

func TestARefusalThatNoConfirmHasReportedEndsTheConnection(t *testing.T) {
	q := testrig.NewObjectWALCluster(t, 2)
	q.Declare(testrig.Topic, nil)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic("small", 1, "max.message.bytes", "1000") })
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.Fill("small", "first")
		k.Call(amqpMethod{ID: amqpwire.ConfirmSelect})
		k.PublishBody("", testrig.Topic, "slow")
		k.PublishBody("", "small", strings.Repeat("x", 2000)) // its basic.nack has to follow the confirm above
		k.Sleep(testrig.StoreLatency / 2)
		k.Post(amqpMethod{ID: amqpwire.ChannelClose})
		assert.Equal(t, amqpwire.InternalError, k.Await(amqpwire.ConnectionClose).Code)
	})
}

func TestChannelsKeepTheirOrderThroughMoves(t *testing.T) {
	q := testrig.NewObjectWALCluster(t, 2)
	q.Declare(testrig.Topic, nil)
	bodies := testrig.Numbered(3000)
	closed := false
	c := &testrig.Client{T: t, Host: q.Clients.Host(), Addr: q.Via.KafkaAddr()}
	c.Host.Go(nil, "test", func(sc *host.Scope) {
		c.Scope = sc
		k := c.AMQP()
		for _, body := range bodies {
			k.PublishBody("", testrig.Topic, body)
			reopenChannel(k)
		}
		k.Call(amqpMethod{ID: amqpwire.ConnectionClose})
		closed = true
	})
	for range 3 {
		q.Pass(400 * time.Millisecond)
		assert.False(t, closed, "the publisher outlasts the moves")
		q.BeginMove(q.Other(q.Owner()))
		q.AwaitMove()
	}
	q.Until(time.Minute, "the connection has closed", func() bool { return closed })
	assert.True(t, slices.Equal(bodies, testrig.BodiesOf(q.Drain(time.Second))), "all messages are in order")
}

func TestDeadLettersMoveAtTheRateOfTheirMemory(t *testing.T) {
	testrig.OnObjectWAL(t, func(c *testrig.Client) {
		const messages = 12_000
		k := c.AMQP()
		k.Declare("brief", `"x-message-ttl":1,"x-dead-letter-exchange":"","x-dead-letter-routing-key":"`+testrig.Topic+`"`)
		c.ExpectRate(4500, messages, func() {
			publishMany(k, "brief", messages, 100)
			awaitCount(k, testrig.Topic, messages)
		})
	})
}
