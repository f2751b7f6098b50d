package node

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	consoleTimeout     = 2 * time.Second // for all peers together
	consoleConcurrency = 256
)

func (n *Node) registerConsole() {
	n.server.Handle(rpc.Endpoint{
		Method: console.ReportMethod, Name: "node.console", Concurrency: 2,
		Handler: func(*host.Scope, *rpc.Peer, []byte) ([]byte, error) { return json.Marshal(n.consoleReport()) },
	})
}

func (n *Node) consoleReport() *console.Report {
	r := &console.Report{Usage: n.Usage(), Health: n.Health()}
	if n.serves.Load() && n.Broker() != nil {
		r.Broker = n.Broker().ConsoleReport()
		r.Broker.Capacity = float64(n.cfg.capacity())
	}
	if n.controller == nil || n.Standalone() {
		return r
	}
	status := n.controller.Status()
	r.Controllers = slices.Clone(status.Members)
	for i, m := range r.Controllers {
		if m.ID == status.Self.ID { // a founder lists itself without node id and address at first
			r.Controllers[i].Node, r.Controllers[i].Addr = status.Self.Node, status.Self.Addr
		}
	}
	if e, leads := n.Explain(); leads {
		moves := e.Balancer.Moves
		r.Leader = &console.LeaderReport{
			Balancer: e.Balancer.State, Moves: moves[max(0, len(moves)-console.MovesMax):], Autoscaler: e.Autoscaler,
		}
	}
	return r
}

// ConsoleSample reads the node's metadata and polls the controllers and live brokers. It needs no quorum, and waits at
// most 2 seconds for peers.
func (n *Node) ConsoleSample() *console.Sample {
	s := &console.Sample{
		Cluster: n.ClusterID(), Node: n.ID(), Standalone: n.Standalone(), At: n.h.Now(), Wall: n.h.Wall(),
		Reports: []*console.Report{n.consoleReport()},
	}
	n.Metadata().Read(func(state *metadata.State) { s.Catalog = console.ReadCatalog(state) })
	if !s.Standalone {
		n.pollConsolePeers(s)
	}
	var recent bool
	if s.Inventory, recent = n.RecentInventory(); !recent {
		s.Inventory = n.Inventory()
	}
	return s
}

// pollConsolePeers adds the reports of the other controllers and live brokers to s, ordered by node id.
func (n *Node) pollConsolePeers(s *console.Sample) {
	addrs := n.controllers()
	for _, b := range s.Brokers {
		if b.Live && b.ID != s.Node {
			addrs = union(addrs, b.Address)
		}
	}
	sc, cancel := n.guard.tasks.Child(n.h.Now().Add(consoleTimeout))
	defer cancel()
	reports, errs := make([]*console.Report, len(addrs)), make([]error, len(addrs))
	_ = fanout.Each(sc, n.h, len(addrs), consoleConcurrency, func(sc *host.Scope, i int) error {
		var body []byte
		if body, errs[i] = n.pool.Call(sc, addrs[i], console.ReportMethod, nil, consoleTimeout); errs[i] == nil {
			errs[i] = json.Unmarshal(body, &reports[i])
		}
		return nil // a peer that was not asked in time has no report either
	})
	for i, r := range reports {
		if errs[i] == nil && r != nil {
			s.Reports = append(s.Reports, r)
		}
	}
	// A seed address, such as a --join entry, may lead to a node that has also responded at its own address.
	slices.SortStableFunc(s.Reports, func(a, b *console.Report) int { return cmp.Compare(a.Usage.Node, b.Usage.Node) })
	s.Reports = slices.CompactFunc(s.Reports, func(a, b *console.Report) bool { return a.Usage.Node == b.Usage.Node })
}
