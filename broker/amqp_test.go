package broker_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/usage"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/objectstore"
)

const amqpPort = "5672"

func newAMQP(t *testing.T, brokers int) *queues { return queuesOn(amqpCluster(t, brokers)) }

func amqpCluster(t *testing.T, brokers int) *cluster {
	return withAMQPBrokers(newCluster(t, 0), brokers)
}

func withAMQPBrokers(c *cluster, brokers int) *cluster {
	for range brokers {
		m := c.add()
		m.shape = func(_ host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
			cfg.Listeners.AMQP = []broker.Listener{{Listen: m.m.Name() + ":" + amqpPort}}
			return s
		}
		c.begin(m)
		c.serves(m)
	}
	return c
}

// amqpConn is a connection with one channel. Each method takes one write, after the one of the protocol header.
type amqpConn struct{ *wire }

func (c *wire) amqp() amqpConn { return amqpConn{c.web(amqpPort).wire}.logIn("guest") }

func (c amqpConn) logIn(user string) amqpConn {
	c.write([]byte(amqpwire.ProtocolHeader))
	c.await(amqpwire.ConnectionStart)
	c.post(amqpwire.Method{ID: amqpwire.ConnectionStartOK, Text: "PLAIN", Data: []byte("\x00" + user + "\x00pw")})
	c.await(amqpwire.ConnectionTune)
	c.post(amqpwire.Method{ID: amqpwire.ConnectionTuneOK})
	c.call(amqpwire.Method{ID: amqpwire.ConnectionOpen, Text: "/"})
	c.call(amqpwire.Method{ID: amqpwire.ChannelOpen})
	return c
}

func (c amqpConn) write(frames []byte) {
	_, err := c.conn.Write(frames)
	c.must(err)
}

func (c amqpConn) post(m amqpwire.Method) {
	if m.ID < amqpwire.ChannelOpen {
		c.write(m.Append(nil, 0))
		return
	}
	c.write(m.Append(nil, 1))
}

// call waits for the response, which has the next id.
func (c amqpConn) call(m amqpwire.Method) amqpwire.Method {
	c.post(m)
	return c.await(m.ID + 1)
}

func (c amqpConn) publish(exchange, key string) { c.publishBody(exchange, key, "body") }

func (c amqpConn) publishBody(exchange, key, body string) {
	m := amqpwire.Method{ID: amqpwire.BasicPublish, Exchange: exchange, Key: key, Mandatory: true}
	c.write(amqpwire.AppendContent(m.Append(nil, 1), 1, &amqpwire.Properties{}, []byte(body), amqpwire.FrameMin))
}

// await requires the next method.
func (c amqpConn) await(id amqpwire.MethodID) amqpwire.Method {
	m := c.next()
	c.expect(m.ID == id, "the method is %x, and not %x with %q", id, m.ID, m.Text)
	return m
}

// next skips the content of the previous method.
func (c amqpConn) next() (m amqpwire.Method) {
	c.conn.SetDeadlines(c.h.Now().Add(time.Minute), 0)
	for m.ID == 0 {
		prefix := c.take(amqpwire.PrefixBytes)
		f, err := amqpwire.DecodeFrame(append(prefix, c.take(amqpwire.FrameSize(prefix)-amqpwire.PrefixBytes)...))
		c.must(err)
		if f.Type == amqpwire.FrameMethod {
			c.must(m.Decode(f.Payload))
		}
	}
	return m
}

func (c amqpConn) take(n int64) []byte {
	p := make([]byte, n)
	_, err := io.ReadFull(c.conn, p)
	c.must(err)
	return p
}

func TestAMQPIsMeteredAsItsClientCounts(t *testing.T) {
	r := newMetered(t, 2, "amqp")
	var used usage.Counts
	for _, m := range r.members { // one of them forwards
		r.do(m, func(c *wire) {
			k := amqpConn{c.counted(amqpPort, &used)}.logIn("amqp")
			used.Requests-- // the protocol header is no method
			k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "w@host.pidbox"})
			k.publish("", "w@host.pidbox")
			k.call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: "w@host.pidbox", NoAck: true})
			k.write(amqpwire.Frame{Type: amqpwire.FrameHeartbeat}.Append(nil))
			used.Requests--
			c.must(c.h.Sleep(c.sc, 15*time.Second))
			k.call(amqpwire.Method{ID: amqpwire.ConnectionClose})
			used.ConnectionMs += 15_000
			k.idle(time.Second)
		})
	}
	r.pass(11 * time.Second)
	got := r.billed("amqp", 0)
	require.Len(t, got, 1)
	require.InDelta(t, used.ConnectionMs, got[0].ConnectionMs, 1000, "the requests take time too")
	got[0].ConnectionMs, got[0].StoredByteSeconds = used.ConnectionMs, 0
	require.Equal(t, used, got[0])
}

func TestAnAMQPMessageFindsABindingThatItsBrokerHasMissed(t *testing.T) {
	q := newAMQP(t, 2)
	q.declare(wireTopic, nil)
	q.do(q.owner(), func(c *wire) {
		binder, publisher := c.amqp(), c.to(q.via).amqp()
		publisher.call(amqpwire.Method{ID: amqpwire.ConfirmSelect})
		q.w.Block(q.control.Name(), q.via.m.Name())
		binder.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: wireTopic, Exchange: "amq.fanout"})
		publisher.publish("amq.fanout", "")
		c.must(c.h.Sleep(c.sc, clusterLease/3))
		q.w.Heal()
		publisher.await(amqpwire.BasicAck)
	})
	q.receive(2, time.Minute, "body")
}

func TestAnAMQPMessageWaitsForTheControllers(t *testing.T) {
	q := newAMQP(t, 1)
	q.declare(wireTopic, nil)
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		q.control.Pause(session.CatchUpMax + 2*time.Second)
		k.publish("", wireTopic)
		k.call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: wireTopic})
	})
}

func TestAnAMQPReplyWaitsForEarlierAcknowledgements(t *testing.T) {
	q := newAMQP(t, 2)
	q.declare(wireTopic, nil)
	q.sendBodies("stored late", "never stored")
	leader := q.owner().m.Name()
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		for range 2 {
			k.call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: wireTopic})
		}
		q.w.Block(q.via.m.Name(), leader)
		const outage = 3 * time.Second
		healsAt := c.h.Now().Add(outage)
		q.w.After(host.Time(outage), q.w.Heal)
		k.post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 1})
		k.call(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true})
		assert.GreaterOrEqual(t, c.h.Now(), healsAt)

		q.w.Block(q.via.m.Name(), leader)
		k.post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 2})
		k.post(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true})
		assert.Equal(t, amqpwire.InternalError, k.await(amqpwire.ConnectionClose).Code)
	})
}

func TestAnAMQPClientMayWriteWhileItCloses(t *testing.T) {
	q := newAMQP(t, 1)
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		k.post(amqpwire.Method{ID: amqpwire.ConnectionClose})
		for range 3 {
			c.must(c.h.Sleep(c.sc, 500*time.Millisecond))
			k.post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 1})
		}
		k.await(amqpwire.ConnectionCloseOK)
		_, err := k.conn.Read(make([]byte, 1))
		assert.ErrorIs(t, err, io.EOF)
	})
}

func TestAnAMQPClientThatSendsHeartbeatsMayReadSlowly(t *testing.T) {
	q := newAMQP(t, 1)
	q.declare(wireTopic, nil)
	const count = 12
	for range count {
		q.sendBodies(strings.Repeat("x", 256<<10))
	}
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		k.call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: wireTopic, NoAck: true})
		for range 3 {
			c.must(c.h.Sleep(c.sc, time.Minute))
			k.write(amqpwire.Frame{Type: amqpwire.FrameHeartbeat}.Append(nil))
		}
		for range count {
			k.await(amqpwire.BasicDeliver)
		}
	})
}

func TestALeaseThatRacesACancelIsNoDelivery(t *testing.T) {
	q := newAMQP(t, 2)
	q.declare(wireTopic, nil)
	q.sendBodies("once")
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		var m amqpwire.Method
		for pause := 50 * time.Microsecond; m.ID != amqpwire.BasicDeliver; pause += pause / 8 {
			k.call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: wireTopic, Consumer: "c"})
			c.must(c.h.Sleep(c.sc, pause))
			k.post(amqpwire.Method{ID: amqpwire.BasicCancel, Consumer: "c"})
			m = k.next()
		}
		assert.False(t, m.Redelivered)
	})
}

func TestAnAMQPConnectionHasFewCopiesOnTheirWay(t *testing.T) {
	const queueCount = 20
	for _, test := range []struct {
		name       string
		begin, end amqpwire.MethodID
		sizes      []int
		copiesMax  int64 // the first to exceed 8 MiB
	}{
		{"one message", amqpwire.ChannelFlow, amqpwire.ChannelFlow, []int{490 << 10, 1}, 17},
		{"a commit", amqpwire.TxSelect, amqpwire.TxCommit, slices.Repeat([]int{300 << 10}, 4), 2 * queueCount},
	} {
		t.Run(test.name, func(t *testing.T) {
			q := newRabbits(t, 2, metadata.LevelNewest, func(_ host.Host, cfg *broker.Config) { cfg.RequestMemory = 64 << 20 })
			q.declare(wireTopic, nil)
			leader := q.owner().m.Name()
			var bodies []string
			q.do(q.via, func(c *wire) {
				k := c.amqp()
				for _, queue := range numbered(queueCount) {
					k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
					k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: queue, Exchange: "amq.fanout"})
				}
				k.call(amqpwire.Method{ID: test.begin, Active: true})
				q.w.Block(q.via.m.Name(), leader)
				for i, size := range test.sizes {
					bodies = append(bodies, strings.Repeat(fmt.Sprint(i), size))
					k.publishBody("amq.fanout", "", bodies[i])
				}
				k.post(amqpwire.Method{ID: test.end, Active: true})
				c.must(c.h.Sleep(c.sc, time.Second))
				assert.LessOrEqual(t, q.via.b.QueueService().Counters.Sent.Load(), test.copiesMax)
				q.w.Heal()
				k.await(test.end + 1)
			})
			for _, queue := range numbered(queueCount) {
				q.queue.Name = queue
				got := bodiesOf(q.drain(0))
				require.True(t, slices.Equal(bodies, got), "queue %s has %d messages", queue, len(got))
			}
		})
	}
}

func TestATransactionRoutesEachMessageWhenItArrives(t *testing.T) {
	q := newAMQP(t, 1)
	q.declare(wireTopic, nil)
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		k.call(amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: "brief", Text: "fanout"})
		for _, queue := range []string{wireTopic, "deleted"} {
			k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue, Durable: true})
			k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: queue, Exchange: "brief"})
		}
		k.call(amqpwire.Method{ID: amqpwire.TxSelect})
		k.publishBody("", wireTopic, "first")
		k.publishBody("brief", "", "second")
		k.publishBody("amq.fanout", "", "before the binding")
		k.call(amqpwire.Method{ID: amqpwire.QueueDelete, Queue: "deleted"})
		k.call(amqpwire.Method{ID: amqpwire.ExchangeDelete, Exchange: "brief"})
		k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: wireTopic, Exchange: "amq.fanout"})
		k.post(amqpwire.Method{ID: amqpwire.TxCommit})
		k.await(amqpwire.BasicReturn)
		k.await(amqpwire.TxCommitOK)
	})
	q.receive(5, time.Minute, "first", "second")
}

func TestAFailedCommitClosesItsChannelAndKeepsItsInput(t *testing.T) {
	q := newAMQP(t, 1)
	q.declare(wireTopic, nil)
	q.sendBodies("input")
	q.do(q.via, func(c *wire) {
		c.topic("small", 1, "max.message.bytes", "1000")
		k := c.amqp()
		k.call(amqpwire.Method{ID: amqpwire.TxSelect})
		k.call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: wireTopic})
		k.post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 1})
		k.publishBody("", wireTopic, "output")
		k.publishBody("", "small", strings.Repeat("x", 2000))
		k.post(amqpwire.Method{ID: amqpwire.TxCommit})
		closed := k.await(amqpwire.ChannelClose)
		assert.Equal(t, amqpwire.PreconditionFailed, closed.Code)
		assert.Contains(t, closed.Text, "partial tx completion")
	})
	q.receive(5, time.Minute, "input", "output")
}

func TestACommitThatIsDeniedStoresNothing(t *testing.T) {
	r := newMetered(t, 1)
	r.declare(wireTopic, nil)
	r.declare("revoked", nil)
	r.do(r.via, func(c *wire) {
		c.createKey("clerk")
		c.allow("clerk WRITE TOPIC orders", "clerk WRITE TOPIC revoked")
		k := amqpConn{c.web(amqpPort).wire}.logIn("clerk")
		k.call(amqpwire.Method{ID: amqpwire.TxSelect})
		k.publish("", wireTopic)
		k.publish("", "revoked")
		k.call(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true})
		c.revoke(new("revoked"))
		k.post(amqpwire.Method{ID: amqpwire.TxCommit})
		assert.Equal(t, amqpwire.AccessRefused, k.await(amqpwire.ChannelClose).Code)
	})
	r.receive(1, time.Minute)
}

// newStuckDeadLetter returns a queue whose only message has expired, and is too large for the bound topic "small".
func newStuckDeadLetter(t *testing.T, expires int64) (_ *queues, body string) {
	q := newAMQP(t, 2)
	q.queue.Name = "ns.nobody.in" // of no tenant, so the exchange's name is complete
	q.declare(q.queue.Name, func(s *bus.Settings) {
		s.Lifetime.Expires, s.TTL = expires, time.Second
		s.DeadRoute = bus.DeadRoute{Enabled: true, Exchange: "amq.fanout"}
	})
	q.declare("dead", nil)
	q.do(q.via, func(c *wire) { c.topic("small", 1, "max.message.bytes", "1000") })
	for _, target := range []string{"dead", "small"} {
		require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error {
			return c.Routes().Bind(sc, bus.Edge{Exchange: "amq.fanout", Destination: target})
		}))
	}
	body = strings.Repeat("x", 2000)
	q.sendBodies(body)
	q.pass(time.Minute)
	return q, body
}

func (q *queues) requireDeleted() {
	q.t.Helper()
	require.ErrorIs(q.t, q.try(func(c bus.Client, sc *host.Scope) error {
		return errorOf(c.Describe(sc, q.queue.Name))
	}), bus.ErrNotFound)
}

func TestATemporaryQueueOutlastsItsDeadLetters(t *testing.T) {
	q, body := newStuckDeadLetter(t, 10_000)
	require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error {
		return c.Routes().Unbind(sc, bus.Edge{Exchange: "amq.fanout", Destination: "small"})
	}))
	q.pass(time.Minute)
	require.Equal(t, []string{body}, bodiesOf(q.receiveFrom(bus.Queue{Name: "dead"}, 100, 0, 0)))
	q.requireDeleted()
}

func TestDeletingAQueueWaitsForItsDeadLetters(t *testing.T) {
	q, _ := newStuckDeadLetter(t, 0)
	require.NoError(t, q.w.Do(q.via.m, func(h host.Host, sc *host.Scope) error {
		c := q.via.b.Bus().Authorized(nil)
		h.Go(nil, "repair", func(sc *host.Scope) {
			assert.NoError(t, h.Sleep(sc, 20*time.Second))
			assert.NoError(t, c.Routes().Unbind(sc, bus.Edge{Exchange: "amq.fanout", Destination: "small"}))
		})
		return c.Delete(sc, q.queue.Name)
	}))
	require.Len(t, q.receiveFrom(bus.Queue{Name: "dead"}, 100, 0, 0), 1)
	q.requireDeleted()
}

func TestADeletionIfUnusedSeesAConsumerThatCameDuringItsWait(t *testing.T) {
	q, _ := newStuckDeadLetter(t, 0)
	q.do(q.via, func(c *wire) {
		deleter, consumer := c.amqp(), c.amqp()
		deleter.post(amqpwire.Method{ID: amqpwire.QueueDelete, Queue: q.queue.Name, IfUnused: true})
		c.must(c.h.Sleep(c.sc, 5*time.Second))
		consumer.call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: q.queue.Name, Consumer: "c"})
		consumer.call(amqpwire.Method{ID: amqpwire.QueueUnbind, Queue: "small", Exchange: "amq.fanout"})
		assert.Contains(t, deleter.await(amqpwire.ChannelClose).Text, "in use")
	})
}

func TestAQueueThatRefusesAMessageDoesNotKeepItFromLaterRounds(t *testing.T) {
	q := newAMQP(t, 1)
	queues := numbered(20)
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		c.topic("0-small", 1, "max.message.bytes", "1000")
		k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "0-small", Exchange: "amq.fanout"})
		for _, queue := range queues {
			k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: queue, Exchange: "amq.fanout"})
		}
		k.call(amqpwire.Method{ID: amqpwire.ConfirmSelect})
		k.publishBody("amq.fanout", "", strings.Repeat("x", 490<<10))
		k.await(amqpwire.BasicNack)
	})
	for _, q.queue.Name = range queues {
		require.Len(t, q.drain(0), 1, "queue %s", q.queue.Name)
	}
}

func TestAQueueWhoseDeadLettersCannotMoveStaysAndSaysWhy(t *testing.T) {
	q, _ := newStuckDeadLetter(t, 0)
	err := q.try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, q.queue.Name) })
	require.ErrorContains(t, err, "weir topic delete")
	require.Contains(t, q.stalls(), "cannot move its dead letters")
}

func TestAnAMQPMessageExpiresInAQueueWithoutConsumers(t *testing.T) {
	q := newQueues(t, 1)
	q.declare(wireTopic, func(s *bus.Settings) { s.Attributes = map[string]string{queuedef.AMQPType: "classic"} })
	q.pass(time.Minute)
	q.send(bus.Message{TTL: time.Second}, bus.Message{TTL: 2 * time.Minute}, bus.Message{})
	q.pass(4 * time.Minute)
	require.EqualValues(t, 2, q.via.b.QueueService().Counters.Expired.Load())
}

func TestANewLeaderKeepsOneOfTwoRivalConsumers(t *testing.T) {
	for _, exclusive := range [][2]bool{{true, false}, {false, true}} {
		t.Run(fmt.Sprint(exclusive), func(t *testing.T) {
			q := newQueues(t, 2)
			q.declare(wireTopic, nil)
			use := func(action queuedef.Action, consumer int) error {
				return q.try(func(c bus.Client, sc *host.Scope) error {
					use := bus.Use{Action: action, Consumer: int64(consumer + 1), Exclusive: exclusive[consumer]}
					return errorOf(c.Use(sc, q.queue, use))
				})
			}
			require.NoError(t, use(queuedef.Subscribe, 0))
			q.moveTo(q.via)
			require.NoError(t, use(queuedef.Subscribe, 1))
			require.ErrorIs(t, use(queuedef.Renew, 0), bus.ErrConflict)
			require.NoError(t, use(queuedef.Renew, 1))
		})
	}
}

func TestAMQPGrantsTheAccessRequestOfOlderClients(t *testing.T) {
	newRabbits(t, 1, metadata.LevelNewest).asRabbit(func(k rabbit) {
		k.write([]byte("\x01\x00\x01\x00\x00\x00\x0b\x00\x1e\x00\x0a\x05/data\x1c\xce"))
		assert.Equal(t, "\x00\x1e\x00\x0b\x00\x01", string(k.payload()))
	})
}
