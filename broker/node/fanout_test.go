package node_test

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/elastic/balance"
	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/scale"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
	"github.com/weirmq/weir/sim/simfleet"
)

// Two packets a second reach each subscriber, which makes twice a broker's capacity.
const (
	fanSubscribers = 60
	fanPacket      = 1003
	fanRate        = 2 * fanPacket * fanSubscribers
	fanCapacity    = fanRate / 2
)

// fanOut is a cluster with one MQTT publisher and many subscribers, which all begin at the first broker.
type fanOut struct {
	*crowd
	sticky, silent bool
	clean          bool // the clients have clean sessions
	dials          int
	received       int64
	drops          []host.Time
}

func newFanOut(t *testing.T, nodes int) *fanOut {
	f := &fanOut{crowd: newCrowd(t, 1, nodes)}
	for _, p := range f.list {
		serveFanOut(p)
	}
	return f
}

func serveFanOut(p *peer) {
	p.cfg.Memory, p.cfg.Capacity, p.cfg.Balance.Interval = 64<<20, fanCapacity, time.Second
	p.cfg.Listeners.MQTT = []broker.Listener{{Listen: p.m.Name() + ":1883"}}
}

func (f *fanOut) serving() []*peer {
	return slices.DeleteFunc(slices.Clone(f.list), func(p *peer) bool { return p.node == nil || !p.m.Alive() })
}

// stayConnected runs a client that connects again through a load balancer, unless the rig is sticky.
func (f *fanOut) stayConnected(id int, use func(*host.Scope, host.Conn)) {
	h := f.clients.Host()
	h.Go(nil, "test.mqtt", func(sc *host.Scope) {
		for to := f.list[0]; h.Sleep(sc, 100*time.Millisecond) == nil; {
			if conn, err := h.Network().Dial(sc, to.m.Name()+":1883"); err == nil {
				connect := mqttconn.Connect{ClientID: fmt.Sprintf("%04d", id), Clean: f.clean}
				_, _ = conn.Write(connect.Encode(mqttconn.V311)) // use meets any error too
				use(sc, conn)
				_ = conn.Close()
				f.drops = append(f.drops, f.w.Now())
			}
			if up := f.serving(); !f.sticky && len(up) > 0 {
				f.dials++
				to = up[f.dials%len(up)]
			}
		}
	})
}

// receive acknowledges messages until the connection ends, in whatever way.
func (f *fanOut) receive(conn host.Conn) {
	for {
		p, err := mqttconn.V311.Read(conn)
		if err != nil {
			return
		}
		if p.Type == mqttconn.TypePublish {
			f.received += fanPacket
			_, _ = conn.Write(mqttconn.Ack(mqttconn.TypePuback, p.ID)) // the next read meets any error too
		}
	}
}

func (f *fanOut) start() {
	f.form()
	for id := range fanSubscribers {
		f.stayConnected(id, func(_ *host.Scope, conn host.Conn) {
			_, _ = conn.Write(mqttconn.Subscribe{ID: 1, Filter: "t", QoS: 1}.Encode(mqttconn.V311))
			f.receive(conn)
		})
	}
	const overhead = 8 // the fixed header, the topic and the packet identifier
	payload := bytes.Repeat([]byte("x"), fanPacket-overhead)
	publish := mqttconn.Publish{ID: 1, QoS: 1, Topic: "t", Payload: payload}.Encode(mqttconn.V311)
	f.stayConnected(fanSubscribers, func(sc *host.Scope, conn host.Conn) {
		f.clients.Host().Go(sc, "test.acks", func(*host.Scope) { _, _ = io.Copy(io.Discard, conn) })
		for f.clients.Host().Sleep(sc, time.Second/2) == nil {
			if f.silent {
				continue
			}
			if _, err := conn.Write(publish); err != nil {
				return
			}
		}
	})
}

// providerOn looks up the host at each call, because a node's configuration is made before it boots.
type providerOn struct {
	*simfleet.Fleet
	p *peer
}

func (o providerOn) Describe(sc *host.Scope) ([]fleet.Pool, error) {
	return o.On(o.p.m.Host()).Describe(sc)
}

func (o providerOn) Resize(sc *host.Scope, market fleet.Market, desired int) error {
	return o.On(o.p.m.Host()).Resize(sc, market, desired)
}

func (o providerOn) Terminate(sc *host.Scope, instance string) error {
	return o.On(o.p.m.Host()).Terminate(sc, instance)
}

func (f *fanOut) addFleet() *simfleet.Fleet {
	peers := map[string]*peer{}
	instances := simfleet.New(f.w, simfleet.Config{Boot: time.Second, Grace: 20 * time.Second}, simfleet.Hooks{
		Boot: func(i *simfleet.Instance) {
			p := f.peer(i.ID, 0)
			serveFanOut(p)
			p.cfg.Roles, p.cfg.Join, p.cfg.Instance = rpc.RoleBroker, f.list[0].cfg.Join, i.ID
			peers[i.ID], f.list = p, append(f.list, p)
			f.boot(p)
		},
		Shutdown: func(i *simfleet.Instance, _ time.Duration) {
			p := peers[i.ID]
			n := p.node
			p.node = nil
			p.boots++
			p.m.Host().Go(nil, "test.stop", func(sc *host.Scope) { assert.NoError(f.t, n.Stop(sc)) })
		},
	})
	f.list[0].cfg.Scale = scale.Config{
		Provider: providerOn{instances, f.list[0]}, Max: 6, Lead: 5 * time.Second, Cooldown: 10 * time.Second,
	}
	return instances
}

func TestTheFleetGrowsAndShrinksUnderMQTTFanOut(t *testing.T) {
	f := newFanOut(t, 1)
	instances := f.addFleet()
	f.start()
	f.pass(2 * time.Minute)
	require.Len(t, instances.Running(), 2, "twice a capacity needs three brokers at 80%")
	for _, b := range f.explain().Brokers {
		require.Less(t, b.Utilization, 0.9, "broker %d", b.ID)
	}
	require.Less(t, len(f.drops), 2*fanSubscribers)
	const burst = fanSubscribers / 4
	for i := burst; i < len(f.drops); i++ {
		require.Greater(t, f.drops[i].Sub(f.drops[i-burst]), time.Second, "connections move gradually")
	}

	drops, received := len(f.drops), f.received
	f.pass(time.Minute)
	require.Len(t, f.drops, drops, "nothing moves without an overload")
	require.InEpsilon(t, 60*fanRate, f.received-received, 0.02)

	f.silent = true
	f.until(3*time.Minute, "the fleet is gone", func() bool { return len(instances.Running()) == 0 })
	require.GreaterOrEqual(t, f.explain().Brokers[0].Connections, fanSubscribers)
}

func TestClientsThatComeBackAreLeftAlone(t *testing.T) {
	f := newFanOut(t, 2)
	f.sticky = true
	f.start()
	f.pass(2 * time.Minute)
	drops := len(f.drops)
	require.InDelta(t, fanSubscribers/5, drops, 4, "four rounds of 5%")
	f.pass(2 * time.Minute)
	require.Len(t, f.drops, drops)
	require.Contains(t, f.explain().Connections, "put a load balancer")
}

func TestSubscribersWithCleanSessionsStay(t *testing.T) {
	f := newFanOut(t, 2)
	f.clean = true
	f.start()
	f.pass(time.Minute)
	require.LessOrEqual(t, len(f.drops), 1, "only the publisher may move")
	require.Contains(t, f.explain().Connections, "keeps its clients")
}

func TestFanOutIsMeasuredWhileConnectionsStay(t *testing.T) {
	f := newFanOut(t, 2)
	for _, p := range f.list {
		p.cfg.Balance = balance.Config{Interval: time.Second, KeepConnections: true}
	}
	f.start()
	var meter cost.Meter
	var sent, egress [2]int64
	for i := range 2 {
		f.pass(30 * time.Second)
		var sample cost.Sample
		for _, p := range f.list {
			require.NoError(t, f.w.Do(p.m, func(host.Host, *host.Scope) error {
				reading, report := p.node.Usage(), p.node.Broker().ConsoleReport()
				sample.Nodes = append(sample.Nodes, cost.NodeSample{Node: p.id, Reading: &reading})
				sent[i] += report.BytesOut
				egress[i] += report.Egress
				return nil
			}))
		}
		meter.Add(f.w.Now().Sub(0), sample)
	}
	require.Empty(t, f.drops)
	busy := f.explain().Brokers[0]
	require.InDelta(t, 2, busy.Utilization, 0.1)
	require.EqualValues(t, node.Capacity(f.list[0].node), busy.Capacity)
	require.InEpsilon(t, 30*fanRate, sent[1]-sent[0], 0.02, "the console")
	require.InEpsilon(t, 30*fanRate, egress[1]-egress[0], 0.1, "the metric")
	require.InEpsilon(t, 30*fanRate, meter.Result().Usage.Traffic.OutGiB*cost.GiB, 0.01, "weir cost")
	require.Equal(t, fanSubscribers+1, meter.Result().Connections)
}
