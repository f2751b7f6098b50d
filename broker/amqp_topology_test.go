package broker_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/queueing/bus"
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
	expect(1)
	q.pass(time.Minute) // until a sweep is due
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
