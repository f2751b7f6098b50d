package broker_test

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/objectstore"
)

func TestBindingsOfLevel6OutlastTheUpgradeAndNoneOutlastsItsQueue(t *testing.T) {
	q := queuesAt(newCluster(t, 2), metadata.LevelRecovery)
	q.user = "ann"
	change := func(how func(bus.Routes, *host.Scope, bus.Edge) error, queue string, keys ...string) {
		for _, key := range keys {
			require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error {
				return how(c.Routes(), sc, bus.Edge{Exchange: "amq.topic", Destination: queue, Key: key})
			}))
		}
	}
	expect := func(entities int, routedKeys ...string) {
		t.Helper()
		var routed []string
		require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error {
			failure := c.Routes().Sync(sc)
			for _, key := range []string{"old", "older", "new"} {
				route, err := c.Routes().Route("amq.topic", &bus.Message{Key: []byte(key)})
				routed = append(routed, slices.Repeat([]string{key}, route.Queues())...)
				failure = errors.Join(failure, err)
			}
			return failure
		}))
		require.Equal(t, routedKeys, routed)
		var names []string
		require.NoError(t, q.w.Do(q.control, func(host.Host, *host.Scope) error {
			q.up.Read(func(s *metadata.State) { names = s.Entities().Names(metadatapb.EntityKind_ENTITY_KIND_BINDING) })
			return nil
		}))
		require.Len(t, names, entities)
	}
	q.declare(wireTopic, nil)
	change(bus.Routes.Bind, wireTopic, "old", "older")
	expect(0, "old", "older")
	queuesAt(q.cluster, metadata.LevelDelivery)
	change(bus.Routes.Bind, wireTopic, "old", "new")
	q.via = q.broker(2)
	change(bus.Routes.Unbind, wireTopic, "older")
	expect(1, "old", "new")

	q.do(q.via, func(c *wire) { // which knows nothing of bindings
		ask[*kmsg.DeleteTopicsResponse](c,
			&kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{wireTopic}, TimeoutMillis: 9000})
	})
	q.declare(wireTopic, nil)
	q.pass(time.Minute + time.Second) // until the reconciling loop has looked
	expect(0)
	change(bus.Routes.Bind, wireTopic, "older")
	expect(1, "older")
	q.remove(wireTopic)
	expect(0)
}

func TestANewTokenOfTheSameUserKeepsAnAMQPConnection(t *testing.T) {
	r := newCluster(t, 0)
	m := r.add()
	m.shape = func(h host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
		cfg.Listeners.SASL.Tokens = minuteTokens{h}
		cfg.Listeners.AMQP = []broker.Listener{{
			Listen: m.m.Name() + ":" + amqpPort, Security: broker.Security{Mechanisms: []broker.Mechanism{broker.OAuthBearer}},
		}}
		return s
	}
	r.begin(m)
	r.serves(m)
	queuesOn(r).do(m, func(c *wire) {
		k, other := c.amqp(), c.amqp()
		other.post(amqpwire.Method{ID: amqpwire.ConnectionUpdateSecret, Data: []byte("another user")})
		assert.Equal(t, amqpwire.NotAllowed, other.await(amqpwire.ConnectionClose).Code)
		for range 3 {
			k.call(amqpwire.Method{ID: amqpwire.ConnectionUpdateSecret, Data: []byte("pw")})
			c.must(c.h.Sleep(c.sc, 40*time.Second))
		}
		assert.Equal(t, amqpwire.AccessRefused, k.await(amqpwire.ConnectionClose).Code)
	})
}

// Whatever the simulated machines send or write, they allocate too. The median leaves out the snapshots of all
// metadata, which time and the growth of its log cause.
func TestTheHundredThousandthBindingCostsWhatTheFirstDid(t *testing.T) {
	const kind, sample, bulk = metadatapb.EntityKind_ENTITY_KIND_BINDING, 31, 500
	q := queuesOn((&cluster{t: t, metadataScale: 256}).boot(1, 1, nil, nil))
	q.declare(wireTopic, nil)
	q.user = "ann"
	bound := 0
	bindSome := func() (medianBytes, medianAllocations float64) {
		var bytes, allocations []uint64
		for range sample {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			bound++
			require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error {
				return c.Routes().Bind(sc, bus.Edge{Exchange: "amq.topic", Destination: wireTopic, Key: fmt.Sprint(bound)})
			}))
			runtime.ReadMemStats(&after)
			bytes = append(bytes, after.TotalAlloc-before.TotalAlloc)
			allocations = append(allocations, after.Mallocs-before.Mallocs)
		}
		slices.Sort(bytes)
		slices.Sort(allocations)
		return float64(bytes[sample/2]), float64(allocations[sample/2])
	}
	firstBytes, firstAllocations := bindSome()
	var name string
	var configs []metadata.Config
	q.do(q.via, func(*wire) {
		q.state(func(s *metadata.State) {
			name = s.Entities().Names(kind)[0]
			configs = s.Entities().Get(kind, name)
		})
	})
	for bound < 100_000 { // in bulk, which keeps the test cheap
		more := &metadatapb.AlterEntities{}
		for range bulk {
			bound++
			more.Entities = append(more.Entities, metadata.NewEntity(kind, fmt.Sprint(name, ".", bound), configs))
		}
		require.Zero(t, q.propose(q.via, more).GetRefusal())
	}
	require.Equal(t, 1, get(q, func(c bus.Client, sc *host.Scope) (bus.Route, error) {
		assert.NoError(t, c.Routes().Sync(sc))
		return c.Routes().Route("amq.topic", &bus.Message{Key: []byte("1.100000")})
	}).Queues())
	lastBytes, lastAllocations := bindSome()
	t.Log(firstBytes, lastBytes, firstAllocations, lastAllocations)
	require.Less(t, lastBytes, 1.5*firstBytes)
	require.Less(t, lastAllocations, 1.5*firstAllocations)
}

func TestADelayedMessageFollowsTheBindingsOfWhenItIsDue(t *testing.T) {
	q := newAMQP(t, 2)
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		k.call(amqpwire.Method{
			ID: amqpwire.ExchangeDeclare, Exchange: "x", Text: "x-delayed-message",
			Args: amqpwire.Table{}.With("x-delayed-type", amqpwire.String("fanout")),
		})
		counts := func() (list []uint32) {
			for _, queue := range []string{"before", "after"} {
				list = append(list, k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue}).Messages)
			}
			return list
		}
		counts()
		k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "before", Exchange: "x"})
		publish := amqpwire.Method{ID: amqpwire.BasicPublish, Exchange: "x", Mandatory: true}
		properties := amqpwire.Properties{amqpwire.Headers: amqpwire.Table{}.With("x-delay", amqpwire.String("10000"))}
		k.write(amqpwire.AppendContent(publish.Append(nil, 1), 1, &properties, nil, amqpwire.FrameMin))
		k.await(amqpwire.BasicReturn)
		k.call(amqpwire.Method{ID: amqpwire.QueueUnbind, Queue: "before", Exchange: "x"})
		k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "after", Exchange: "x"})
		c.must(c.h.Sleep(c.sc, 9*time.Second))
		assert.Equal(t, []uint32{0, 0}, counts())
		c.must(c.h.Sleep(c.sc, 2*time.Second))
		assert.Equal(t, []uint32{0, 1}, counts())
	})
}

func TestDelayedMessagesArriveInTheOrderInWhichTheyAreDue(t *testing.T) {
	q := newAMQP(t, 1)
	want := []string{"100", "900", "1100", "1900"}
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		k.call(amqpwire.Method{
			ID: amqpwire.ExchangeDeclare, Exchange: "x", Text: "x-delayed-message",
			Args: amqpwire.Table{}.With("x-delayed-type", amqpwire.String("fanout")),
		})
		k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "due"})
		k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "due", Exchange: "x"})
		publish := func(delay, body string) {
			method := amqpwire.Method{ID: amqpwire.BasicPublish, Exchange: "x"}
			properties := amqpwire.Properties{amqpwire.Headers: amqpwire.Table{}.With("x-delay", amqpwire.String(delay))}
			k.write(amqpwire.AppendContent(method.Append(nil, 1), 1, &properties, []byte(body), amqpwire.FrameMin))
		}
		for _, delay := range slices.Backward(want) {
			publish(delay, delay)
		}
		for i := range 5000 { // more than move at a time, so most are late for their last partition
			want = append(want, fmt.Sprint("burst ", i))
			publish("4150", want[len(want)-1])
		}
		c.must(c.h.Sleep(c.sc, 10*time.Second))
	})
	q.user, q.queue.Name = "ann", "due"
	var got []string
	for _, d := range q.drain(time.Second) {
		got = append(got, string(d.Body))
	}
	require.Equal(t, want, got)
}

func TestAQueueOfLevel6GetsLargeBodiesAndNoDefaultTimeout(t *testing.T) {
	q := queuesAt(amqpCluster(t, 1), metadata.LevelRecovery)
	q.do(q.via, func(c *wire) { c.amqp().call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "old"}) })
	routeLargest := func(c bus.Client, _ *host.Scope) error {
		_, err := c.Routes().Route("", &bus.Message{Key: []byte("old"), Body: make([]byte, 16<<20)})
		return err
	}
	q.user = "ann"
	require.ErrorIs(t, q.try(routeLargest), bus.ErrTooLarge)
	queuesAt(q.cluster, metadata.LevelDelivery)
	require.NoError(t, q.try(routeLargest))
	q.do(q.via, func(c *wire) {
		hold := func(queue string) amqpConn {
			k := c.amqp()
			k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.publish("", queue)
			k.call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: queue})
			return k
		}
		old, timed := hold("old"), hold("new")
		c.must(c.h.Sleep(c.sc, 30*time.Minute-time.Second))
		timed.call(amqpwire.Method{ID: amqpwire.BasicQos})
		assert.Equal(t, amqpwire.PreconditionFailed, timed.await(amqpwire.ChannelClose).Code)
		old.call(amqpwire.Method{ID: amqpwire.BasicQos})
	})
}

func TestMonitoringBelowLevel7LeavesAnExpiringQueueAlone(t *testing.T) {
	q := queuesAt(newCluster(t, 1), metadata.LevelRecovery)
	q.declare("lasting", nil)
	q.declare("expiring", func(s *bus.Settings) { s.Lifetime.Expires = 60_000 })
	observe := func(name string) int {
		return get(q, func(c bus.Client, sc *host.Scope) (int, error) {
			return c.Use(sc, bus.Queue{Name: name}, bus.Use{Action: queuedef.Observe})
		})
	}
	require.Zero(t, observe("lasting"))
	require.Equal(t, queuedef.UnknownConsumers, observe("expiring"))
	queuesAt(q.cluster, metadata.LevelDelivery)
	require.Zero(t, observe("expiring"))
}

func TestLineBreaksAreStrippedFromNamesThatAreNotStored(t *testing.T) {
	q := newAMQP(t, 1)
	q.declare("stored\n", nil)
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		for _, pair := range [][2]string{{"stored\n", "stored\n"}, {"n\rew\n", "new"}} {
			assert.Equal(t, pair[1], k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: pair[0]}).Queue)
		}
		k.call(amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: "x\n", Text: "direct"})
		k.call(amqpwire.Method{ID: amqpwire.QueueBind, Exchange: "x", Queue: "\nnew"})
	})
}

func TestAFullChannelStopsAConsumerWithoutAcknowledgements(t *testing.T) {
	q := newAMQP(t, 1)
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		k.call(amqpwire.Method{ID: amqpwire.BasicQos, Prefetch: 1, Global: true})
		for _, queue := range []string{"acked", "free"} {
			k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: queue, NoAck: queue == "free"})
		}
		k.publish("", "acked")
		k.await(amqpwire.BasicDeliver)
		k.publish("", "free")
		c.must(c.h.Sleep(c.sc, time.Second))
		k.call(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true})
		k.post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 1})
		assert.False(t, k.await(amqpwire.BasicDeliver).Redelivered)
	})
}

func TestAGetDoesNotOvertakeAWaitingConsumer(t *testing.T) {
	q := newAMQP(t, 2)
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		for i := range 20 {
			queue := fmt.Sprint("q", i)
			k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: queue, NoAck: true})
			k.publish("", queue)
			k.post(amqpwire.Method{ID: amqpwire.BasicGet, Queue: queue, NoAck: true})
			k.await(amqpwire.BasicDeliver)
			k.await(amqpwire.BasicGetEmpty)
		}
	})
}

// The leader delivers nothing until it has stored the consumer's broker as a holder, and the get arrives before that.
func TestAGetDoesNotOvertakeAConsumerThatHasJustBegun(t *testing.T) {
	q := newAMQP(t, 2)
	q.do(q.via, func(c *wire) {
		k := c.amqp()
		for i := range 20 {
			queue := fmt.Sprint("q", i)
			k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.publish("", queue)
			k.call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: queue, NoAck: true})
			k.post(amqpwire.Method{ID: amqpwire.BasicGet, Queue: queue, NoAck: true})
			k.await(amqpwire.BasicDeliver)
			k.await(amqpwire.BasicGetEmpty)
		}
	})
}

func TestAnExclusiveQueueThatIsCreatedAfterItsConnectionIsDeleted(t *testing.T) {
	r := (&cluster{t: t, limit: host.Time(3 * time.Hour)}).boot(0, 1, nil, nil)
	queuesOn(withAMQPBrokers(r, 1))
	m := r.broker(1)
	delays := []time.Duration{time.Minute}
	if !testing.Short() {
		delays = append(delays, 2*time.Hour)
	}
	for _, delay := range delays {
		name := delay.String()
		var delayed *metadatapb.CreateTopic
		m.onPropose = func(cmd *metadatapb.Command) error {
			if cmd.GetCreateTopic().GetName() != name {
				return nil
			}
			delayed = cmd.GetCreateTopic()
			return host.ErrTimeout
		}
		r.do(m, func(c *wire) {
			k := c.amqp()
			k.post(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: name, Exclusive: true})
			k.await(amqpwire.ConnectionClose)
		})
		require.NoError(t, r.w.RunUntil(r.w.Now().Add(delay)))

		m.onPropose = nil
		require.Zero(t, r.propose(m, delayed).GetRefusal())
		r.until(time.Minute, "the queue is deleted", func() bool { return !r.hasTopicNamed(name) })
	}
}
