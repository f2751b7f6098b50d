package testrig

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/simnode"
)

// Server is a node, and a machine for its clients.
type Server struct {
	t       *testing.T
	world   *sim.World
	machine *sim.Machine
	clients *sim.Machine
	node    *node.Node
	Ended   error // why the node ended by itself, or did not start

}

// start boots the node, and waits until it serves.
func (r *Server) start(config func(host.Host) node.Config) {
	r.t.Helper()
	var err error
	r.node, err = simnode.Program{Config: config, OnEnd: func(err error) { r.Ended = err }}.Start(r.world, r.machine)
	require.NoError(r.t, err)
}

// Do runs fn with a connection. A panic in fn fails the test.
func (r *Server) Do(fn func(c *Client)) {
	r.t.Helper()
	require.NoError(r.t, r.world.Do(r.clients, func(h host.Host, sc *host.Scope) error {
		c := &Client{T: r.t, Host: h, Scope: sc, Addr: serverAddr}
		defer c.Close()
		fn(c)
		return nil
	}))
}

// OnSmallestServer runs a client of a node that is a server with 256 MiB, at a sixteenth of its size.
func OnSmallestServer(t *testing.T, test func(dial func(port string) *Client)) {
	w := sim.New(sim.Config{Seed: 1})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	r := &Server{t: t, world: w, machine: w.Machine("weir"), clients: w.Machine("clients")}
	r.start(func(h host.Host) node.Config {
		cfg := node.Default(16 << 20)
		cfg.ScaleMemory = true
		cfg.ClientMemory = 8 << 20
		cfg.SlabBytes, cfg.WALCapacity, cfg.MetaBytes = 1<<20, 8<<20, 4<<20
		cfg.Listen = serverAddr
		cfg.Store = w.Store(h)
		at := func(port string) []broker.Listener { return []broker.Listener{{Listen: "weir:" + port}} }
		cfg.Listeners = broker.Listeners{
			HTTP: simhttp.Framing{}, MQTT: at("1883"), SQS: at("9324"), Remoting: at(RemotingPort),
			AMQP: at("5672"), AMQPManagement: at("15672"),
		}
		return cfg
	})
	r.Do(func(c *Client) {
		test(func(port string) *Client {
			k := &Client{T: t, Host: c.Host, Scope: c.Scope, Addr: "weir:" + port}
			k.Connect()
			return k
		})
	})
}
