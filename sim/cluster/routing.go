package cluster

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/zone"
	real "github.com/weirmq/weir/node"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/workload"
)

// fallbackLasts is for how long after a fault a tunnel may still send records directly: a relay object is given up
// after 2 s, a link after 4 s, and the next test of the store waits up to 33 s.
const fallbackLasts = 39 * time.Second

// handOverLasts is the same after a move or a route change, which fail no relay object.
const handOverLasts = 10 * time.Second

// drawRouting enables zone routing in most clusters that have brokers in several zones.
func drawRouting(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	first := c.Nodes[slices.IndexFunc(c.Nodes, func(n workload.ClusterNode) bool { return n.Broker })]
	elsewhere := names(c, func(n *workload.ClusterNode) bool { return n.Broker && n.Rack != first.Rack })
	if len(elsewhere) == 0 || rng.IntN(3) == 0 {
		return
	}
	c.Routing = &workload.RoutingSettings{
		Interval: pick[time.Duration](rng, 2, 10, 30, 100) * time.Millisecond,
		MinRate:  pick[int64](rng, 0, 0, 0, 0, 4<<10),
		SASL:     s.HasSASL() && rng.IntN(2) == 0,
	}
}

// routing configures and watches the zone routing of a run.
type routing struct {
	*workload.RoutingSettings
	r   *run
	rng *rand.Rand

	forced    workload.RelayFaultKind // hits every relay object, unless empty
	faultyAt  host.Time               // when a fault last hit one
	crossedAt host.Time               // when a resident's record last went from one zone to another
	crossing  cut                     // where
}

// newRouting adds its hooks to cfg. It returns nil for a run without routing.
func newRouting(r *run, cfg *sim.Config) *routing {
	if r.set.Cluster.Routing == nil {
		return nil
	}
	x := &routing{RoutingSettings: r.set.Cluster.Routing, r: r, rng: workload.Stream(r.plan.Seed, "relay faults", 1)}
	cfg.OnLog, cfg.OnSend = x.onLog, x.onSend
	return x
}

func (x *routing) configure(n *node, h host.Host, cfg *real.Config) {
	if x == nil || !n.Broker || n.Rack == "" {
		return
	}
	cfg.Store = relayStore{cfg.Store, x, h, n.Name}
	cfg.Zones.Routing = zone.Routing{
		Enabled: true, FirstPort: zone.DefaultFirstPort, Ports: zone.DefaultPorts, Interval: x.Interval, MinRate: x.MinRate,
	}
	if x.SASL && x.r.set.HasSASL() { // a shrunk plan may have lost the listener
		cfg.Zones.Routing.Listener = "SASL_PLAINTEXT"
	}
}

// machineOf returns the newest machine with a node id, or "".
func (x *routing) machineOf(broker int32) string {
	for _, n := range slices.Backward(x.r.nodes) {
		if n.ID == broker {
			return n.Name
		}
	}
	return ""
}

// onLog records the two reasons for which routing ends connections without a fault.
func (x *routing) onLog(machine string, record slog.Record) {
	now := x.r.w.Now()
	f := faultlog.Fault{Kind: faultlog.Reroute, Name: record.Message, Machine: machine, From: now, Until: now}
	switch record.Message {
	case "zone route changed":
		f.Peer = x.machineOf(int32(attribute(record, "target").Int64()))
		if entry := x.machineOf(int32(attribute(record, "entry").Int64())); entry != "" && entry != machine {
			x.r.work.Add(workload.WorkRoutesMoved, 1)
		}
	case "closing a direct connection that has a zone route":
		f.Peer, _, _ = strings.Cut(attribute(record, "client").String(), ":")
	default:
		return
	}
	x.r.excuses.Add(f)
}

func attribute(record slog.Record, key string) slog.Value {
	for a := range record.Attrs {
		if a.Key == key {
			return a.Value
		}
	}
	return slog.Value{}
}

// onSend looks for records on the links between zones. Under MinRate 0, brokers send each other none without a cause.
func (x *routing) onSend(from, to string, p []byte) {
	r := x.r
	a, b := x.zoneOf(from), x.zoneOf(to)
	if x.MinRate > 0 || a == "" || b == "" || a == b {
		return
	}
	if resident.HasMessage(p) {
		x.crossedAt, x.crossing = r.w.Now(), cut{from, to}
	}
	v, found := workload.KafkaValueIn(r.set, p)
	if found && !x.mayCross(from, to) {
		r.crowd.Fail("online:ZoneLocal", "%s in %s sent %s to %s in %s, without a recent move or fault of either",
			from, a, v, to, b)
	}
}

// zoneOf returns the zone of a node or a resident client, or "".
func (x *routing) zoneOf(end string) string {
	if n := x.r.named(end); n != nil {
		return n.Rack
	}
	return resident.ZoneOf(end)
}

// mayCross reports whether one of two nodes has handed over pending records, or can have given up a relay object. Any
// failed link counts, because rpc then goes through other nodes.
func (x *routing) mayCross(from, to string) bool {
	const kinds = faultlog.Down | faultlog.Stopping | faultlog.Move | faultlog.Fenced | faultlog.Pause | faultlog.Link |
		faultlog.DNS | faultlog.Store | faultlog.StoreLie | faultlog.Drift | faultlog.Tail | faultlog.Relay |
		faultlog.Reroute
	_, found := x.r.excuses.Cause(from, kinds, func(f faultlog.Fault) bool {
		since := x.r.w.Now().Add(-fallbackLasts)
		if f.Kind == faultlog.Move || f.Kind == faultlog.Reroute {
			since = x.r.w.Now().Add(-handOverLasts)
		}
		ofNodes := alarmWatch{x.r}.ofNodes(f)
		return f.Until >= since && ofNodes && (f.Touches(from) || f.Touches(to) || f.Kind == faultlog.Link)
	})
	return found
}
