package broker_test

import (
	"cmp"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/simnode"
)

// These tests speak the wire protocol, request by request, to a node in a simulated world: time is
// virtual, so a wait of a minute costs nothing and its length can be told exactly.

const (
	wireAddr  = "weir:9092"
	wireTopic = testrig.Topic
	// wireWait is far above every wait that a test expects.
	wireWait = testrig.ResponseTimeout
)

// world is a node, and a machine for its clients.
type world struct {
	t       *testing.T
	w       *sim.World
	m       *sim.Machine
	clients *sim.Machine
	node    *node.Node
	ended   error // why the node ended

	bandwidth int64 // of the next boot; 0 = unlimited
	memory    int64 // of the next boot; 0 = 8 MiB
}

// newWorld boots a node.
func newWorld(t *testing.T) *world { return newWorldUnder(t, nil) }

// newWorldUnder boots a node to which a plan of faults happens.
func newWorldUnder(t *testing.T, plan fault.Plan) *world {
	return newWorldOf(t, sim.Config{Seed: 1, Plan: plan})
}

func newWorldOf(t *testing.T, cfg sim.Config) *world {
	t.Helper()
	w := sim.New(cfg)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	r := &world{t: t, w: w, m: w.Machine("weir"), clients: w.Machine("clients")}
	t.Cleanup(func() { require.NoError(t, simnode.AuditLoans(w, r.m, r.node)) })
	r.clients.Boot(func(h host.Host, sc *host.Scope) { _ = h.Sleep(sc, 24*time.Hour) }) // until the world ends
	r.boot()
	return r
}

// boot starts the node, again after a kill.
func (r *world) boot() {
	r.t.Helper()
	r.bootWith(r.config)
}

func (r *world) config(h host.Host) node.Config {
	cfg := node.Default(cmp.Or(r.memory, 8<<20))
	cfg.Listen, cfg.Store, cfg.Bandwidth = wireAddr, r.w.Store(h), r.bandwidth
	cfg.SlabBytes, cfg.WALCapacity, cfg.MetaBytes = 256<<10, 2<<20, 1<<20
	return cfg
}

// keepNoDeletedTopics restarts the node so that a deletion removes a topic's records and offsets at once.
func (r *world) keepNoDeletedTopics() {
	r.m.KillWith(sim.LoseUnsynced)
	r.bootWith(func(h host.Host) node.Config {
		cfg := r.config(h)
		cfg.SettingValues = map[clustersettings.ID]int64{clustersettings.DeletedTopicRetention: 0}
		return cfg
	})
}

func (r *world) bootWith(config func(host.Host) node.Config) {
	r.t.Helper()
	r.ended = nil
	var err error
	r.node, err = simnode.Program{Config: config, OnEnd: func(err error) { r.ended = err }}.Start(r.w, r.m)
	require.NoError(r.t, err)
}

// kill ends the node's process at once and starts it again on the same disk.
func (r *world) kill() {
	r.t.Helper()
	r.m.KillWith(sim.LoseUnsynced)
	r.boot()
}

// do runs fn with a connection; what fn panics with fails the test.
func (r *world) do(fn func(c *wire)) {
	r.t.Helper()
	require.NoError(r.t, r.w.Do(r.clients, func(h host.Host, sc *host.Scope) error {
		c := wireOf(&testrig.Client{T: r.t, Host: h, Scope: sc, Addr: wireAddr})
		defer c.Close()
		fn(c)
		return nil
	}))
}

// wire adds the helpers of these tests to a Kafka connection.
type wire struct{ *testrig.Client }

func wireOf(c *testrig.Client) *wire { return &wire{c} }

// another returns a second connection of the same client machine.
func (c *wire) another() *wire { return wireOf(c.Another()) }

// ask sends a request and returns its answer.
func ask[R kmsg.Response](c *wire, req kmsg.Request) R { return testrig.Ask[R](c.Client, req) }

// hangsUp sends a request and reports whether the broker closes the connection instead of answering.
func (c *wire) hangsUp(req kmsg.Request) bool {
	c.Send(req)
	_, err := c.Receive()
	c.Close()
	return errors.Is(err, io.EOF) || errors.Is(err, host.ErrReset)
}

// Package testrig describes these helpers.
var (
	batchOf    = testrig.BatchOf
	produceOf  = testrig.ProduceOf
	fetchOf    = testrig.FetchOf
	fetchFrom  = testrig.FetchFrom
	commitOf   = testrig.CommitOf
	metadataOf = testrig.MetadataRequestOf
)
