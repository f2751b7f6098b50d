package mqtt_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/mqtt"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// reconnects is four brokers and the connections of one client with a clean session. Broker 3 owns the session first.
type reconnects struct {
	*testrig.QueueCluster
	stall time.Duration // of the next connection that gets a ticket
}

func newReconnects(t *testing.T) *reconnects {
	r := &reconnects{}
	onWindow := func(_ *sim.Machine, name string) time.Duration {
		if window.ID(name) == window.MQTTPrepared {
			return r.stall
		}
		return 0
	}
	c := testrig.NewClusterWith(t, 0, testrig.Options{World: sim.Config{OnWindow: onWindow}})
	for range 4 {
		m := c.Add()
		m.Configure = func(_ host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
			cfg.Listeners.MQTT = []broker.Listener{{Listen: ":" + testrig.MQTTPort}}
			return s
		}
		c.Start(m)
		c.AwaitServing(m)
	}
	r.QueueCluster = testrig.QueuesOn(c)
	r.Do(r.Via, func(c *testrig.Client) { c.MQTT(testrig.MQTTPort).StartClean("creates the topics") })
	r.moveSessions(3)
	return r
}

func (r *reconnects) moveSessions(to int32) {
	const partitions = 8
	for i := range int32(partitions) {
		if p := r.Partition(mqtt.SessionTopic, i); p.Owner != to {
			result := r.Propose(r.Broker(to), &metadatapb.BeginMove{Stream: p.Stream, LeaderEpoch: p.LeaderEpoch, To: &to})
			require.Zero(r.T, result.GetRefusal(), result.GetDetail())
		}
		r.Until(time.Second, "the sessions move", func() bool { return r.Partition(mqtt.SessionTopic, i).Owner == to })
	}
}

// connect opens a connection that stalls once it has its ticket. The result will have the packet after its CONNACK.
func (r *reconnects) connect(machine string, stall time.Duration) *string {
	r.stall = stall
	var next string
	h := r.Clients.Host()
	h.Go(nil, "device", func(sc *host.Scope) {
		c := (&user{r.T, h, sc}).dial(machine + ":" + testrig.MQTTPort)
		c.write(mqttconn.Connect{ClientID: "device", Clean: true}.Encode(c.version))
		c.next()
		next = c.next()
	})
	r.Pass(time.Second)
	return &next
}

func TestAConnectionThatLostItsTicketDoesNotYieldToAnEarlierOne(t *testing.T) {
	r := newReconnects(t)
	first := r.connect("b1", 0)
	r.World.Partition([]string{"b1"}, []string{"b3", "b4"}) // the session goes on naming the first connection
	r.connect("b2", 14*time.Second)
	last := r.connect("b2", 4*time.Second)
	r.Pass(3 * time.Second) // it first waits for the second connection to close
	r.moveSessions(4)
	r.Pass(2 * quiet)
	assert.Contains(t, *first, "taken over")
	assert.Equal(t, "nothing", *last)
}

func TestAConnectionThatLostItsTicketYieldsToALaterOne(t *testing.T) {
	r := newReconnects(t)
	first := r.connect("b1", 5*time.Second)
	r.moveSessions(4)
	last := r.connect("b2", 0)
	r.Pass(2 * quiet)
	assert.Contains(t, *first, "taken over")
	assert.Equal(t, "nothing", *last)
}
