package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	real "github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/workload"
)

// Two in three clusters with brokers in several racks enable zone routing. Seven Kafka clients of eight, and one in
// eight of those that read everything back, then have "zone=" in their id and follow the addresses that they are told,
// so all checkers apply through tunnels. The shrinker tries a plan without routing.
//
// The settings are under cluster.routing:
//
//   - interval_ns puts 2 to 100 ms between relay objects, and min_rate is 0 in four seeds of five.
//   - sasl routes the SASL listener instead of the plaintext one, in half of the seeds with tenants.
//   - faults lists periods in which a percentage of the relay objects are delayed, refused, corrupted or deleted.
//
// The node events and network faults hit entries like any broker, and make routes change. These checks are added:
//
//   - online:RelaySecret: No relay object holds a password.
//   - liveness:Rest: No relay object remains once the clients have finished.
//   - liveness:ZoneLocal: Before lasting cuts, at a minimum rate of 0 on a plaintext listener: within 60 s, 5 s begin
//     in which no record of the connected Kafka applications crosses zones.

// localWithin is for how long after the faults records may cross zones.
const localWithin = time.Minute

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

	crossedAt host.Time // when a resident's record last went from one zone to another
	crossing  cut       // where
}

// newRouting adds its hooks to cfg. It returns nil for a run without routing.
func newRouting(r *run, cfg *sim.Config) *routing {
	if r.set.Cluster.Routing == nil {
		return nil
	}
	x := &routing{RoutingSettings: r.set.Cluster.Routing, r: r, rng: workload.Stream(r.plan.Seed, "relay faults", 1)}
	cfg.OnSend = x.onSend
	return x
}

func (x *routing) configure(n *node, h host.Host, cfg *real.Config) {
	if x == nil || !n.Broker || n.Rack == "" {
		return
	}
	cfg.Store = relayStore{cfg.Store, x, h}
	cfg.Zones.Routing = zone.Routing{
		Enabled: true, FirstPort: zone.DefaultFirstPort, Ports: zone.DefaultPorts, Interval: x.Interval, MinRate: x.MinRate,
	}
	if x.SASL && x.r.set.HasSASL() { // a shrunk plan may have lost the listener
		cfg.Zones.Routing.Listener = "SASL_PLAINTEXT"
	}
}

// onSend looks for the residents' records on the links between zones, where awaitLocal requires them to stop.
func (x *routing) onSend(from, to string, p []byte) {
	a, b := x.zoneOf(from), x.zoneOf(to)
	if x.MinRate == 0 && a != "" && b != "" && a != b && resident.Kafka.HasMessage(p) {
		x.crossedAt, x.crossing = x.r.w.Now(), cut{from, to}
	}
}

// awaitLocal requires the healed cluster to keep the records of the residents' Kafka clients out of the links between
// zones, for steadyFor on end. It applies only where every record is meant to be relayed.
func (x *routing) awaitLocal() error {
	if x == nil || x.MinRate > 0 || x.SASL {
		return nil
	}
	w := x.r.w
	for began := w.Now(); w.Now().Sub(max(began, x.crossedAt)) < steadyFor; {
		if x.crossedAt.Sub(began) > localWithin {
			return x.r.explained(workload.Blame("liveness:ZoneLocal", "records still cross zones %v after the faults: %s",
				localWithin, x.crossing))
		}
		if err := w.RunUntil(w.Now().Add(servicePoll)); err != nil {
			return err
		}
	}
	x.r.work.Add(workload.WorkLocalPeriods, 1)
	return nil
}

// zoneOf returns the zone of a node or a resident client, or "".
func (x *routing) zoneOf(end string) string {
	if n := x.r.named(end); n != nil {
		return n.Rack
	}
	return resident.ZoneOf(end)
}
