package amqp_test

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
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

type amqpMethod = amqpwire.Method

func TestAMQPIsMeteredAsItsClientCounts(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 2, "amqp")
	var used usage.Counts
	for _, m := range r.Nodes { // one of them forwards
		r.Do(m, func(c *testrig.Client) {
			k := testrig.AMQPClient{Client: c.Counted(testrig.AMQPPort, &used)}.LogIn("amqp")
			used.Requests-- // the protocol header is no method
			k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "w@host.pidbox"})
			k.Publish("", "w@host.pidbox")
			k.Call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: "w@host.pidbox", NoAck: true})
			k.Write(amqpwire.Frame{Type: amqpwire.FrameHeartbeat}.Append(nil))
			used.Requests--
			c.Must(c.Host.Sleep(c.Scope, 15*time.Second))
			k.Call(amqpwire.Method{ID: amqpwire.ConnectionClose})
			used.ConnectionMs += 15_000
			k.Idle(time.Second)
		})
	}
	r.Pass(11 * time.Second)
	got := r.Billed("amqp", 0)
	require.Len(t, got, 1)
	require.InDelta(t, used.ConnectionMs, got[0].ConnectionMs, 1000, "the requests take time too")
	got[0].ConnectionMs, got[0].StoredByteSeconds = used.ConnectionMs, 0
	require.Equal(t, used, got[0])
}

func TestAnAMQPMessageFindsABindingThatItsBrokerHasMissed(t *testing.T) {
	q := testrig.NewAMQP(t, 2)
	q.Declare(testrig.Topic, nil)
	q.Do(q.Owner(), func(c *testrig.Client) {
		binder, publisher := c.AMQP(), c.To(q.Via).AMQP()
		publisher.Call(amqpwire.Method{ID: amqpwire.ConfirmSelect})
		q.World.Block(q.Control.Name(), q.Via.Machine.Name())
		binder.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: testrig.Topic, Exchange: "amq.fanout"})
		publisher.Publish("amq.fanout", "")
		c.Must(c.Host.Sleep(c.Scope, testrig.ClusterLease/3))
		q.World.Heal()
		publisher.Await(amqpwire.BasicAck)
	})
	q.Receive(2, time.Minute, "body")
}

func TestAnAMQPMessageWaitsForTheControllers(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	q.Declare(testrig.Topic, nil)
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		q.Control.Pause(session.CatchUpMax + 2*time.Second)
		k.Publish("", testrig.Topic)
		k.Call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: testrig.Topic})
	})
}

func TestAnAMQPReplyWaitsForEarlierAcknowledgements(t *testing.T) {
	q := testrig.NewAMQP(t, 2)
	q.Declare(testrig.Topic, nil)
	q.SendBodies("stored late", "never stored")
	leader := q.Owner().Machine.Name()
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		for range 2 {
			k.Call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: testrig.Topic})
		}
		q.World.Block(q.Via.Machine.Name(), leader)
		const outage = 3 * time.Second
		healsAt := c.Host.Now().Add(outage)
		q.World.After(host.Time(outage), q.World.Heal)
		k.Post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 1})
		k.Call(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true})
		assert.GreaterOrEqual(t, c.Host.Now(), healsAt)

		q.World.Block(q.Via.Machine.Name(), leader)
		k.Post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 2})
		k.Post(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true})
		assert.Equal(t, amqpwire.InternalError, k.Await(amqpwire.ConnectionClose).Code)
	})
}

func TestAnAMQPClientMayWriteWhileItCloses(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		k.Post(amqpwire.Method{ID: amqpwire.ConnectionClose})
		for range 3 {
			c.Must(c.Host.Sleep(c.Scope, 500*time.Millisecond))
			k.Post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 1})
		}
		k.Await(amqpwire.ConnectionCloseOK)
		_, err := k.Conn.Read(make([]byte, 1))
		assert.ErrorIs(t, err, io.EOF)
	})
}

func TestAnAMQPClientThatSendsHeartbeatsMayReadSlowly(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	q.Declare(testrig.Topic, nil)
	const count = 12
	for range count {
		q.SendBodies(strings.Repeat("x", 256<<10))
	}
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		k.Call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: testrig.Topic, NoAck: true})
		for range 3 {
			c.Must(c.Host.Sleep(c.Scope, time.Minute))
			k.Write(amqpwire.Frame{Type: amqpwire.FrameHeartbeat}.Append(nil))
		}
		for range count {
			k.Await(amqpwire.BasicDeliver)
		}
	})
}

func TestALeaseThatRacesACancelIsNoDelivery(t *testing.T) {
	q := testrig.NewAMQP(t, 2)
	q.Declare(testrig.Topic, nil)
	q.SendBodies("once")
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		var m amqpwire.Method
		for pause := 50 * time.Microsecond; m.ID != amqpwire.BasicDeliver; pause += pause / 8 {
			k.Call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: testrig.Topic, Consumer: "c"})
			c.Must(c.Host.Sleep(c.Scope, pause))
			k.Post(amqpwire.Method{ID: amqpwire.BasicCancel, Consumer: "c"})
			m = k.Next()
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
			q := testrig.NewAMQPWithAPI(t, 2, func(_ host.Host, cfg *broker.Config) {
				cfg.RequestMemory = 64 << 20
			})
			q.Declare(testrig.Topic, nil)
			leader := q.Owner().Machine.Name()
			var bodies []string
			q.Do(q.Via, func(c *testrig.Client) {
				k := c.AMQP()
				for _, queue := range testrig.Numbered(queueCount) {
					k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
					k.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: queue, Exchange: "amq.fanout"})
				}
				k.Call(amqpwire.Method{ID: test.begin, Active: true})
				q.World.Block(q.Via.Machine.Name(), leader)
				for i, size := range test.sizes {
					bodies = append(bodies, strings.Repeat(fmt.Sprint(i), size))
					k.PublishBody("amq.fanout", "", bodies[i])
				}
				k.Post(amqpwire.Method{ID: test.end, Active: true})
				c.Must(c.Host.Sleep(c.Scope, time.Second))
				assert.LessOrEqual(t, q.Via.QueueService().Counters.Sent.Load(), test.copiesMax)
				q.World.Heal()
				k.Await(test.end + 1)
			})
			for _, queue := range testrig.Numbered(queueCount) {
				q.Queue.Name = queue
				got := testrig.BodiesOf(q.Drain(0))
				require.True(t, slices.Equal(bodies, got), "queue %s has %d messages", queue, len(got))
			}
		})
	}
}

func TestATransactionRoutesEachMessageWhenItArrives(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	q.Declare(testrig.Topic, nil)
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		k.Call(amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: "brief", Text: "fanout"})
		for _, queue := range []string{testrig.Topic, "deleted"} {
			k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue, Durable: true})
			k.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: queue, Exchange: "brief"})
		}
		k.Call(amqpwire.Method{ID: amqpwire.TxSelect})
		k.PublishBody("", testrig.Topic, "first")
		k.PublishBody("brief", "", "second")
		k.PublishBody("amq.fanout", "", "before the binding")
		k.Call(amqpwire.Method{ID: amqpwire.QueueDelete, Queue: "deleted"})
		k.Call(amqpwire.Method{ID: amqpwire.ExchangeDelete, Exchange: "brief"})
		k.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: testrig.Topic, Exchange: "amq.fanout"})
		k.Post(amqpwire.Method{ID: amqpwire.TxCommit})
		k.Await(amqpwire.BasicReturn)
		k.Await(amqpwire.TxCommitOK)
	})
	q.Receive(5, time.Minute, "first", "second")
}

func TestAFailedCommitClosesItsChannelAndKeepsItsInput(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	q.Declare(testrig.Topic, nil)
	q.SendBodies("input")
	q.Do(q.Via, func(c *testrig.Client) {
		c.CreateTopic("small", 1, "max.message.bytes", "1000")
		k := c.AMQP()
		k.Call(amqpwire.Method{ID: amqpwire.TxSelect})
		k.Call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: testrig.Topic})
		k.Post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 1})
		k.PublishBody("", testrig.Topic, "output")
		k.PublishBody("", "small", strings.Repeat("x", 2000))
		k.Post(amqpwire.Method{ID: amqpwire.TxCommit})
		closed := k.Await(amqpwire.ChannelClose)
		assert.Equal(t, amqpwire.PreconditionFailed, closed.Code)
		assert.Contains(t, closed.Text, "partial tx completion")
	})
	q.Receive(5, time.Minute, "input", "output")
}

func TestACommitThatIsDeniedStoresNothing(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 1)
	r.Declare(testrig.Topic, nil)
	r.Declare("revoked", nil)
	r.Do(r.Via, func(c *testrig.Client) {
		c.CreateKey("clerk")
		c.Allow("clerk WRITE TOPIC orders", "clerk WRITE TOPIC revoked")
		k := testrig.AMQPClient{Client: c.Dial(testrig.AMQPPort)}.LogIn("clerk")
		k.Call(amqpwire.Method{ID: amqpwire.TxSelect})
		k.Publish("", testrig.Topic)
		k.Publish("", "revoked")
		k.Call(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true})
		c.Revoke(new("revoked"))
		k.Post(amqpwire.Method{ID: amqpwire.TxCommit})
		assert.Equal(t, amqpwire.AccessRefused, k.Await(amqpwire.ChannelClose).Code)
	})
	r.Receive(1, time.Minute)
}

// newStuckDeadLetter returns a queue whose only message has expired, and is too large for the bound topic "small".
func newStuckDeadLetter(t *testing.T, expires int64) (_ *testrig.QueueCluster, body string) {
	q := testrig.NewAMQP(t, 2)
	q.Queue.Name = "ns.nobody.in" // of no tenant, so the exchange's name is complete
	q.Declare(q.Queue.Name, func(s *bus.Settings) {
		s.Lifetime.Expires, s.TTL = expires, time.Second
		s.DeadRoute = bus.DeadRoute{Enabled: true, Exchange: "amq.fanout"}
	})
	q.Declare("dead", nil)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic("small", 1, "max.message.bytes", "1000") })
	for _, target := range []string{"dead", "small"} {
		require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error {
			return c.Routes().Bind(sc, bus.Edge{Exchange: "amq.fanout", Destination: target})
		}))
	}
	body = strings.Repeat("x", 2000)
	q.SendBodies(body)
	q.Pass(time.Minute)
	return q, body
}

func requireDeleted(q *testrig.QueueCluster) {
	q.T.Helper()
	require.ErrorIs(q.T, q.Try(func(c bus.Client, sc *host.Scope) error {
		return testrig.ErrorOf(c.Describe(sc, q.Queue.Name))
	}), bus.ErrNotFound)
}

func TestATemporaryQueueOutlastsItsDeadLetters(t *testing.T) {
	q, body := newStuckDeadLetter(t, 10_000)
	require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error {
		return c.Routes().Unbind(sc, bus.Edge{Exchange: "amq.fanout", Destination: "small"})
	}))
	q.Pass(time.Minute)
	require.Equal(t, []string{body}, testrig.BodiesOf(q.ReceiveFrom(bus.Queue{Name: "dead"}, 100, 0, 0)))
	requireDeleted(q)
}

func TestDeletingAQueueWaitsForItsDeadLetters(t *testing.T) {
	q, _ := newStuckDeadLetter(t, 0)
	require.NoError(t, q.World.Do(q.Via.Machine, func(h host.Host, sc *host.Scope) error {
		c := q.Via.Bus().Authorized(nil)
		h.Go(nil, "repair", func(sc *host.Scope) {
			assert.NoError(t, h.Sleep(sc, 20*time.Second))
			assert.NoError(t, c.Routes().Unbind(sc, bus.Edge{Exchange: "amq.fanout", Destination: "small"}))
		})
		return c.Delete(sc, q.Queue.Name)
	}))
	require.Len(t, q.ReceiveFrom(bus.Queue{Name: "dead"}, 100, 0, 0), 1)
	requireDeleted(q)
}

func TestADeletionIfUnusedSeesAConsumerThatCameDuringItsWait(t *testing.T) {
	q, _ := newStuckDeadLetter(t, 0)
	q.Do(q.Via, func(c *testrig.Client) {
		deleter, consumer := c.AMQP(), c.AMQP()
		deleter.Post(amqpwire.Method{ID: amqpwire.QueueDelete, Queue: q.Queue.Name, IfUnused: true})
		c.Must(c.Host.Sleep(c.Scope, 5*time.Second))
		consumer.Call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: q.Queue.Name, Consumer: "c"})
		consumer.Call(amqpwire.Method{ID: amqpwire.QueueUnbind, Queue: "small", Exchange: "amq.fanout"})
		assert.Contains(t, deleter.Await(amqpwire.ChannelClose).Text, "in use")
	})
}

func TestAQueueThatRefusesAMessageDoesNotKeepItFromLaterRounds(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	queues := testrig.Numbered(20)
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		c.CreateTopic("0-small", 1, "max.message.bytes", "1000")
		k.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "0-small", Exchange: "amq.fanout"})
		for _, queue := range queues {
			k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: queue, Exchange: "amq.fanout"})
		}
		k.Call(amqpwire.Method{ID: amqpwire.ConfirmSelect})
		k.PublishBody("amq.fanout", "", strings.Repeat("x", 490<<10))
		k.Await(amqpwire.BasicNack)
	})
	for _, q.Queue.Name = range queues {
		require.Len(t, q.Drain(0), 1, "queue %s", q.Queue.Name)
	}
}

func TestAQueueWhoseDeadLettersCannotMoveStaysAndSaysWhy(t *testing.T) {
	q, _ := newStuckDeadLetter(t, 0)
	err := q.Try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, q.Queue.Name) })
	require.ErrorContains(t, err, "weir topic delete")
	require.Contains(t, q.Stalls(), "cannot move its dead letters")
}

func TestAnAMQPMessageExpiresInAQueueWithoutConsumers(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.Attributes = map[string]string{queuedef.AMQPType: "classic"} })
	q.Pass(time.Minute)
	q.Send(bus.Message{TTL: time.Second}, bus.Message{TTL: 2 * time.Minute}, bus.Message{})
	q.Pass(4 * time.Minute)
	require.EqualValues(t, 2, q.Via.QueueService().Counters.Expired.Load())
}

func TestANewLeaderKeepsOneOfTwoRivalConsumers(t *testing.T) {
	for _, exclusive := range [][2]bool{{true, false}, {false, true}} {
		t.Run(fmt.Sprint(exclusive), func(t *testing.T) {
			q := testrig.NewQueueCluster(t, 2)
			q.Declare(testrig.Topic, nil)
			use := func(action queuedef.Action, consumer int) error {
				return q.Try(func(c bus.Client, sc *host.Scope) error {
					use := bus.Use{Action: action, Consumer: int64(consumer + 1), Exclusive: exclusive[consumer]}
					return testrig.ErrorOf(c.Use(sc, q.Queue, use))
				})
			}
			require.NoError(t, use(queuedef.Subscribe, 0))
			q.MoveTo(q.Via)
			require.NoError(t, use(queuedef.Subscribe, 1))
			require.ErrorIs(t, use(queuedef.Renew, 0), bus.ErrConflict)
			require.NoError(t, use(queuedef.Renew, 1))
		})
	}
}

func TestAMQPGrantsTheAccessRequestOfOlderClients(t *testing.T) {
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		// These methods are from AMQP 0-8: Access.Request for the realm /data, and Access.RequestOk with ticket 1.
		const accessRequest = "\x00\x1e\x00\x0a\x05/data\x1c"
		const accessRequestOK = "\x00\x1e\x00\x0b\x00\x01"
		request := amqpwire.Frame{Type: amqpwire.FrameMethod, Channel: amqpconn.Channel, Payload: []byte(accessRequest)}
		k.Write(request.Append(nil))
		assert.Equal(t, accessRequestOK, string(k.Frame().Payload))
	})
}
