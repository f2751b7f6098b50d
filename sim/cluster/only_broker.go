package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/sim/workload"
)

// Half of the clusters that must survive the loss of a zone are run as cheaply as the autoscaler allows: with a pool in
// each zone, zone routing, and so much capacity that a zone mostly has only its minimum. The machine of a zone's only
// broker then disappears under load, and returns some leases later. That zone's pools launch nothing before the loss.
// All checks of a run apply.

const (
	// leanCapacity multiplies the brokers' capacity, which is otherwise so near the traffic that the fleet grows.
	leanCapacity = 8
	// leanRelayInterval applies unless drawRouting chooses the settings.
	leanRelayInterval = 30 * time.Millisecond
)

func drawOnlyBrokerLoss(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	alone := onlyBrokers(c)
	if c.ZoneLoss == "" || c.Balance == nil || len(alone) == 0 || rng.IntN(2) == 0 {
		return
	}
	if c.Fleet == nil {
		c.Fleet = drawFleet(rng, s.Duration)
	}
	c.Fleet.Min = 0
	c.Fleet.ObjectWAL = true
	addZonePools(c)
	c.Balance.Capacity *= leanCapacity
	c.Routing = &workload.RoutingSettings{Interval: leanRelayInterval}
	victim := pick(rng, alone...)
	at := s.Duration/4 + time.Duration(rng.Int64N(int64(s.Duration/2)))
	// Without this refusal, earlier faults would mostly leave instances in the zone that stand in for the broker.
	c.Fleet.Events = append(c.Fleet.Events, workload.FleetEvent{
		Kind: workload.FleetZone, Pick: slices.Index(c.Fleet.Zones, victim.Rack), For: at,
	})
	c.Strikes = append(c.Strikes, workload.Strike{
		At: at, Kind: workload.StrikeVanish, Nodes: []string{victim.Name}, Back: workload.Between(rng, 2*c.Lease, 5*c.Lease),
	})
}

// onlyBrokers returns the brokers that share their rack with no other.
func onlyBrokers(c *workload.ClusterSettings) []workload.ClusterNode {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n workload.ClusterNode) bool {
		inRack := names(c, func(x *workload.ClusterNode) bool { return x.Broker && x.Rack == n.Rack })
		return !n.Broker || len(inRack) > 1
	})
}

// countIfOnlyBroker counts the sudden loss of a serving broker that is alone in a routed zone, as its minimum allows.
func (n *node) countIfOnlyBroker() {
	r, f := n.r, n.r.set.Cluster.Fleet
	if r.calm || r.routing == nil || f == nil || !slices.Contains(f.Zones, n.Rack) || !n.isFixedBroker() {
		return
	}
	neighbour := func(x *node) bool { return x != n && x.Broker && x.Rack == n.Rack && !x.gone }
	if n.sufficesAlone() && !slices.ContainsFunc(r.nodes, neighbour) {
		r.work.Add(workload.WorkOnlyBrokersLost, 1)
	}
}
