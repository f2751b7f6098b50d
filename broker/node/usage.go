package node

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

func (n *Node) registerUsage() {
	n.server.Handle(rpc.Endpoint{
		Method: cost.ReadingMethod, Name: "node.usage", Concurrency: 2,
		Handler: func(*host.Scope, *rpc.Peer, []byte) ([]byte, error) { return json.Marshal(n.Usage()) },
	})
}

// BaseUsage is Node.Usage without the partitions, so its cost does not depend on their number.
func BaseUsage(n *Node) cost.Reading {
	r := cost.Reading{
		Node: n.ID(), Spot: n.cfg.Spot, Requests: cost.CountRequests(n.store.Totals()),
		Run: binary.LittleEndian.Uint64(n.guard.nonce[8:]), // the first half comes from the cluster id
	}
	r.Zones = readZones(n)
	r.WALStore = cost.CountWALStore(WALStoreTotals(n))
	for _, totals := range n.wals.Zonal.AllTotals() {
		r.Zonal = r.Zonal.Add(cost.CountWALStore(totals))
	}
	r.Requests = r.Requests.Add(r.WALStore.Requests).Add(r.Zonal.Requests)
	if n.controller != nil {
		r.MetadataBytes, r.ControllerOnly = n.cfg.MetaBytes, !n.has(rpc.RoleBroker)
	}
	return r
}

// Usage returns the node's billable counters, for a cost.Meter.
func (n *Node) Usage() cost.Reading {
	r := BaseUsage(n)
	r.Prices = n.cfg.Prices
	if n.Broker() == nil || !n.serves.Load() {
		return r
	}
	r.WAL = readObjectWAL(&n.cfg, n.Broker())
	b := n.Broker()
	clients := b.ClientLoad()
	r.Listeners = cost.ListenerReading{
		Epoch: b.Epoch(), Connections: int(clients.Connections), Out: clients.Out, Read: clients.Read,
	}
	for _, c := range n.Broker().Traffic() {
		if c.In > 0 || c.Out > 0 {
			r.Partitions = append(r.Partitions, cost.PartitionReading{
				Stream: c.Stream, LeaderEpoch: c.LeaderEpoch, In: c.In, Out: c.Out,
			})
		}
	}
	return r
}

func readZones(n *Node) *cost.ZoneReading {
	r := &cost.ZoneReading{Zone: n.cfg.Rack, Nodes: n.peerTraffic.read()}
	if b := n.Broker(); b != nil && n.serves.Load() {
		routing := &b.Counters().Routing
		r.Epoch, r.Clients = b.Epoch(), b.ClientZones()
		r.Relay = cost.Requests{Put: float64(routing.Puts.Load()), Get: float64(routing.Gets.Load())}
	}
	return r
}

// readObjectWAL returns the billable counters of b's WAL, or nil if that is on a volume.
func readObjectWAL(cfg *Config, b *broker.Broker) *cost.WALReading {
	if !cfg.ObjectWAL {
		return nil
	}
	stats, latency := b.Log().Stats(), &b.Counters().WALCommitLatency
	commits, _ := latency.Cumulative()
	r := &cost.WALReading{
		Policy: cfg.WALCommit.String(), PutTime: time.Duration(latency.Nanos.Load() / int64(max(commits, 1))),
		Puts: stats.Syncs + stats.Hedges, Batches: stats.Entries, Bytes: stats.Payload,
	}
	if stats.Budget > 0 {
		r.Linger = time.Duration(math.Round(float64(time.Second) / stats.Budget))
	}
	return r
}

// Inventory returns the cluster's storage, as this node's metadata shows it.
func (n *Node) Inventory() (inv cost.Inventory) {
	n.Metadata().Read(func(s *metadata.State) { inv = cost.TakeInventory(s) })
	return inv
}

// Standalone reports whether the node runs by itself, without a cluster address.
func (n *Node) Standalone() bool { return n.cfg.ClusterListen == "" }

// ControllerAddresses returns the cluster addresses of the controllers, or nil for a standalone server.
func (n *Node) ControllerAddresses() (list []string) {
	if n.Standalone() {
		return nil
	}
	if n.controller != nil {
		list = append(list, n.cfg.clusterAddr())
	}
	return append(list, n.controllers()...)
}
