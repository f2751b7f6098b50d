package amqp_test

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
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

func TestBindingsOfLevel6OutlastTheUpgradeAndNoneOutlastsItsQueue(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.StoreLevel6Bindings(testrig.Topic)
	q.User = "ann"
	change := func(how func(bus.Routes, *host.Scope, bus.Edge) error, queue string, keys ...string) {
		for _, key := range keys {
			require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error {
				return how(c.Routes(), sc, bus.Edge{Exchange: "amq.topic", Destination: queue, Key: key})
			}))
		}
	}
	expect := func(entities int, routedKeys ...string) {
		t.Helper()
		var routed []string
		require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error {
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
		require.NoError(t, q.World.Do(q.Control, func(host.Host, *host.Scope) error {
			q.Controller.Read(func(s *metadata.State) { names = s.Entities().Names(metadatapb.EntityKind_ENTITY_KIND_BINDING) })
			return nil
		}))
		require.Len(t, names, entities)
	}
	expect(0, "old", "older")
	change(bus.Routes.Bind, testrig.Topic, "old", "new")
	q.Via = q.Broker(2)
	change(bus.Routes.Unbind, testrig.Topic, "older")
	expect(1, "old", "new")

	q.Do(q.Via, func(c *testrig.Client) { // which knows nothing of bindings
		testrig.Ask[*kmsg.DeleteTopicsResponse](c,
			&kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{testrig.Topic}, TimeoutMillis: 9000})
	})
	q.Declare(testrig.Topic, nil)
	q.Pass(time.Minute + time.Second) // until the reconciling loop has looked
	expect(0)
	change(bus.Routes.Bind, testrig.Topic, "older")
	expect(1, "older")
	q.Remove(testrig.Topic)
	expect(0)
}

func TestALinkOfLevel6RoutesUntilItIsUnbound(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	q.StoreLevel6Bindings("q")
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.PublishBody("source", "k", "linked")
		k.Flush()
		k.Yields("q", "linked")
		k.Post(amqpwire.Method{ID: amqpwire.ExchangeUnbind, Exchange: "source", Destination: "bound", Key: "k"})
		k.Await(amqpwire.ExchangeUnbindOK)
		k.Refuses(amqpwire.NotFound, amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: "source", Passive: true})
	})
}

func TestANewTokenOfTheSameUserKeepsAnAMQPConnection(t *testing.T) {
	r := testrig.NewCluster(t, 0)
	m := r.Add()
	m.Configure = func(h host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
		cfg.Listeners.SASL.Tokens = testrig.MinuteTokens{Host: h}
		cfg.Listeners.AMQP = []broker.Listener{{
			Listen:   m.Machine.Name() + ":" + testrig.AMQPPort,
			Security: broker.Security{Mechanisms: []broker.Mechanism{broker.OAuthBearer}},
		}}
		return s
	}
	r.Start(m)
	r.AwaitServing(m)
	testrig.QueuesOn(r).Do(m, func(c *testrig.Client) {
		k, other := c.AMQP(), c.AMQP()
		other.Post(amqpwire.Method{ID: amqpwire.ConnectionUpdateSecret, Data: []byte("another user")})
		assert.Equal(t, amqpwire.NotAllowed, other.Await(amqpwire.ConnectionClose).Code)
		for range 3 {
			k.Call(amqpwire.Method{ID: amqpwire.ConnectionUpdateSecret, Data: []byte("pw")})
			c.Must(c.Host.Sleep(c.Scope, 40*time.Second))
		}
		assert.Equal(t, amqpwire.AccessRefused, k.Await(amqpwire.ConnectionClose).Code)
	})
}

// Whatever the simulated machines send or write, they allocate too. The median leaves out the snapshots of all
// metadata, which time and the growth of its log cause.
func TestTheHundredThousandthBindingCostsWhatTheFirstDid(t *testing.T) {
	const kind, sample, bulk = metadatapb.EntityKind_ENTITY_KIND_BINDING, 31, 500
	q := testrig.QueuesOn(testrig.NewClusterWith(t, 1, testrig.Options{MetadataScale: 256}))
	q.Declare(testrig.Topic, nil)
	q.User = "ann"
	bound := 0
	bindSome := func() (medianBytes, medianAllocations float64) {
		var bytes, allocations []uint64
		for range sample {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			bound++
			require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error {
				return c.Routes().Bind(sc, bus.Edge{Exchange: "amq.topic", Destination: testrig.Topic, Key: fmt.Sprint(bound)})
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
	q.Do(q.Via, func(*testrig.Client) {
		q.State(func(s *metadata.State) {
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
		require.Zero(t, q.Propose(q.Via, more).GetRefusal())
	}
	require.Equal(t, 1, testrig.Get(q, func(c bus.Client, sc *host.Scope) (bus.Route, error) {
		assert.NoError(t, c.Routes().Sync(sc))
		return c.Routes().Route("amq.topic", &bus.Message{Key: []byte("1.100000")})
	}).Queues())
	lastBytes, lastAllocations := bindSome()
	t.Log(firstBytes, lastBytes, firstAllocations, lastAllocations)
	require.Less(t, lastBytes, 1.5*firstBytes)
	require.Less(t, lastAllocations, 1.5*firstAllocations)
}

func TestADelayedMessageFollowsTheBindingsOfWhenItIsDue(t *testing.T) {
	q := testrig.NewAMQP(t, 2)
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		k.Call(amqpwire.Method{
			ID: amqpwire.ExchangeDeclare, Exchange: "x", Text: "x-delayed-message",
			Args: amqpwire.Table{}.With("x-delayed-type", amqpwire.String("fanout")),
		})
		counts := func() (list []uint32) {
			for _, queue := range []string{"before", "after"} {
				list = append(list, k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue}).Messages)
			}
			return list
		}
		counts()
		k.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "before", Exchange: "x"})
		publish := amqpwire.Method{ID: amqpwire.BasicPublish, Exchange: "x", Mandatory: true}
		properties := amqpwire.Properties{amqpwire.Headers: amqpwire.Table{}.With("x-delay", amqpwire.String("10000"))}
		k.Write(amqpwire.AppendContent(publish.Append(nil, 1), 1, &properties, nil, amqpwire.FrameMin))
		k.Await(amqpwire.BasicReturn)
		k.Call(amqpwire.Method{ID: amqpwire.QueueUnbind, Queue: "before", Exchange: "x"})
		k.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "after", Exchange: "x"})
		c.Must(c.Host.Sleep(c.Scope, 9*time.Second))
		assert.Equal(t, []uint32{0, 0}, counts())
		c.Must(c.Host.Sleep(c.Scope, 2*time.Second))
		assert.Equal(t, []uint32{0, 1}, counts())
	})
}

func TestDelayedMessagesArriveInTheOrderInWhichTheyAreDue(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	want := []string{"100", "900", "1100", "1900"}
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		k.Call(amqpwire.Method{
			ID: amqpwire.ExchangeDeclare, Exchange: "x", Text: "x-delayed-message",
			Args: amqpwire.Table{}.With("x-delayed-type", amqpwire.String("fanout")),
		})
		k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "due"})
		k.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "due", Exchange: "x"})
		publish := func(delay, body string) {
			method := amqpwire.Method{ID: amqpwire.BasicPublish, Exchange: "x"}
			properties := amqpwire.Properties{amqpwire.Headers: amqpwire.Table{}.With("x-delay", amqpwire.String(delay))}
			k.Write(amqpwire.AppendContent(method.Append(nil, 1), 1, &properties, []byte(body), amqpwire.FrameMin))
		}
		for _, delay := range slices.Backward(want) {
			publish(delay, delay)
		}
		for i := range 5000 { // more than move at a time, so most are late for their last partition
			want = append(want, fmt.Sprint("burst ", i))
			publish("4150", want[len(want)-1])
		}
		c.Must(c.Host.Sleep(c.Scope, 10*time.Second))
	})
	q.User, q.Queue.Name = "ann", "due"
	var got []string
	for _, d := range q.Drain(time.Second) {
		got = append(got, string(d.Body))
	}
	require.Equal(t, want, got)
}

func TestAQueueOfLevel6GetsLargeBodiesAndNoDefaultTimeout(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	q.StoreLevel6Bindings("old")
	routeLargest := func(c bus.Client, _ *host.Scope) error {
		_, err := c.Routes().Route("", &bus.Message{Key: []byte("old"), Body: make([]byte, 16<<20)})
		return err
	}
	q.User = "ann"
	require.NoError(t, q.Try(routeLargest))
	q.Do(q.Via, func(c *testrig.Client) {
		hold := func(queue string) testrig.AMQPClient {
			k := c.AMQP()
			k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.Publish("", queue)
			k.Call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: queue})
			return k
		}
		old, timed := hold("old"), hold("new")
		c.Must(c.Host.Sleep(c.Scope, 30*time.Minute-time.Second))
		timed.Call(amqpwire.Method{ID: amqpwire.BasicQos})
		assert.Equal(t, amqpwire.PreconditionFailed, timed.Await(amqpwire.ChannelClose).Code)
		old.Call(amqpwire.Method{ID: amqpwire.BasicQos})
	})
}

func TestLineBreaksAreStrippedFromNamesThatAreNotStored(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	q.Declare("stored\n", nil)
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		for _, pair := range [][2]string{{"stored\n", "stored\n"}, {"n\rew\n", "new"}} {
			assert.Equal(t, pair[1], k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: pair[0]}).Queue)
		}
		k.Call(amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: "x\n", Text: "direct"})
		k.Call(amqpwire.Method{ID: amqpwire.QueueBind, Exchange: "x", Queue: "\nnew"})
	})
}

func TestAFullChannelStopsAConsumerWithoutAcknowledgements(t *testing.T) {
	q := testrig.NewAMQP(t, 1)
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		k.Call(amqpwire.Method{ID: amqpwire.BasicQos, Prefetch: 1, Global: true})
		for _, queue := range []string{"acked", "free"} {
			k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.Call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: queue, NoAck: queue == "free"})
		}
		k.Publish("", "acked")
		k.Await(amqpwire.BasicDeliver)
		k.Publish("", "free")
		c.Must(c.Host.Sleep(c.Scope, time.Second))
		k.Call(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true})
		k.Post(amqpwire.Method{ID: amqpwire.BasicAck, Tag: 1})
		assert.False(t, k.Await(amqpwire.BasicDeliver).Redelivered)
	})
}

func TestAGetDoesNotOvertakeAWaitingConsumer(t *testing.T) {
	q := testrig.NewAMQP(t, 2)
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		for i := range 20 {
			queue := fmt.Sprint("q", i)
			k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.Call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: queue, NoAck: true})
			k.Publish("", queue)
			k.Post(amqpwire.Method{ID: amqpwire.BasicGet, Queue: queue, NoAck: true})
			k.Await(amqpwire.BasicDeliver)
			k.Await(amqpwire.BasicGetEmpty)
		}
	})
}

// The leader delivers nothing until it has stored the consumer's broker as a holder, and the get arrives before that.
func TestAGetDoesNotOvertakeAConsumerThatHasJustBegun(t *testing.T) {
	q := testrig.NewAMQP(t, 2)
	q.Do(q.Via, func(c *testrig.Client) {
		k := c.AMQP()
		for i := range 20 {
			queue := fmt.Sprint("q", i)
			k.Call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue})
			k.Publish("", queue)
			k.Call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: queue, NoAck: true})
			k.Post(amqpwire.Method{ID: amqpwire.BasicGet, Queue: queue, NoAck: true})
			k.Await(amqpwire.BasicDeliver)
			k.Await(amqpwire.BasicGetEmpty)
		}
	})
}

func TestAnExclusiveQueueThatIsCreatedAfterItsConnectionIsDeleted(t *testing.T) {
	r := testrig.NewClusterWith(t, 0, testrig.Options{World: sim.Config{Limit: host.Time(3 * time.Hour)}})
	testrig.QueuesOn(testrig.WithAMQPBrokers(r, 1))
	m := r.Broker(1)
	delays := []time.Duration{time.Minute}
	if !testing.Short() {
		delays = append(delays, 2*time.Hour)
	}
	for _, delay := range delays {
		name := delay.String()
		var delayed *metadatapb.CreateTopic
		m.OnPropose = func(cmd *metadatapb.Command) error {
			if cmd.GetCreateTopic().GetName() != name {
				return nil
			}
			delayed = cmd.GetCreateTopic()
			return host.ErrTimeout
		}
		r.Do(m, func(c *testrig.Client) {
			k := c.AMQP()
			k.Post(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: name, Exclusive: true})
			k.Await(amqpwire.ConnectionClose)
		})
		require.NoError(t, r.World.RunUntil(r.World.Now().Add(delay)))

		m.OnPropose = nil
		require.Zero(t, r.Propose(m, delayed).GetRefusal())
		r.Until(time.Minute, "the queue is deleted", func() bool { return !r.HasTopicNamed(name) })
	}
}
