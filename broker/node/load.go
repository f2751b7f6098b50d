package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/elastic/balance"
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// registerLoad serves the broker's load report and the leader's explanation of what it does with the reports.
func (n *Node) registerLoad() {
	if n.has(rpc.RoleBroker) {
		n.reporter = load.NewReporter(n.h)
		n.server.Handle(rpc.Endpoint{Method: api.Load, Name: "node.load", Handler: n.serveLoad})
		n.server.Handle(reliefEndpoint(n))
	}
	if n.has(rpc.RoleController) {
		n.monitor = load.NewMonitor(n.h)
		n.balancer = balance.New(n.h, n.cfg.Balance, n.cfg.Scale.Target)
		n.server.Handle(rpc.Endpoint{Method: api.Explain, Name: "node.explain", Handler: n.serveExplain, Concurrency: 2})
	}
}

// backloggedLevel is the backpressure of a WAL that is about three fifths full.
const backloggedLevel = 0.25

func (n *Node) serveLoad(_ *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	if !n.serves.Load() || n.epochs.latest.Load() != n.epochs.served.Load() {
		return nil, &rpc.Status{Code: api.CodeGone, Text: "the broker is starting"}
	}
	epoch, _ := n.Lease()
	b := n.Broker()
	report := load.Report{
		Epoch: epoch, At: n.h.Now(), Capacity: uint64(n.cfg.capacity()), Stalled: b.Stalled(), Clients: b.ClientLoad(),
		ZonalBytes: b.ZonalStats().Bytes, OnDemand: !n.cfg.Spot, Machine: n.machineCounters(),
	}
	// A backlog that the store causes would follow the partitions to any other broker.
	if stats := b.Engine().Stats(); !stats.StoreFull && n.outages.Outage() == 0 {
		report.Backlogged = stats.Backpressure > backloggedLevel
	}
	return n.reporter.Respond(request, report, b), nil
}

func (n *Node) machineCounters() load.MachineCounters {
	counters := n.Broker().Counters()
	m := load.MachineCounters{
		Memory: uint64(counters.ClientMemoryBytes.Load()), MemoryLimit: uint64(counters.ClientMemoryLimit.Load()),
		LimitUse: uint64(1000 * n.Broker().LimitUse()),
	}
	if n.cfg.CPUTime != nil {
		m.CPUTime = uint64(n.cfg.CPUTime())
		m.Cores = uint64(n.cfg.Processors)
	}
	return m
}

// measuredLeader is a controller that implements drive.Leader.
type measuredLeader struct {
	*controller.Controller
	monitor *load.Monitor
}

func (l measuredLeader) Capacity(broker int32) float64 {
	if view := l.monitor.Latest(); view != nil {
		if i := slices.IndexFunc(view.Brokers, func(b load.Broker) bool { return b.ID == broker }); i >= 0 {
			return view.Brokers[i].Capacity
		}
	}
	return 0
}

func (l measuredLeader) RackLoad(rack string) float64 {
	view := l.monitor.Latest()
	if view == nil {
		return 0
	}
	return view.RackEgress(rack)
}

// Capacity returns the network bytes per second that the balancer and the autoscaler plan with for a node.
func Capacity(n *Node) int64 { return n.cfg.capacity() }

func (c *Config) capacity() int64 { return cmp.Or(c.Capacity, c.Bandwidth, load.DefaultCapacity) }

func (n *Node) runMonitor(sc *host.Scope) error {
	poll := func(sc *host.Scope, address string, request []byte, timeout time.Duration) ([]byte, error) {
		return n.pool.Call(sc, address, api.Load, request, timeout)
	}
	return n.monitor.Run(sc, n.controller, poll, n.cfg.Balance.Interval)
}
