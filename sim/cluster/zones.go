package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/sim/workload"
)

// drawZones binds volumes to their zones in most runs with a cloud and racks, and kills the brokers of one zone for
// longer than their leases. One broker of each zone always returns, because no other could recover the zone's WALs.
func drawZones(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	if c.Cloud == nil || c.Nodes[0].Rack == "" || rng.IntN(4) == 0 {
		return
	}
	c.Zones = true
	var zones []string
	returning := names(c, func(n *workload.ClusterNode) bool {
		first := n.Broker && !slices.Contains(zones, n.Rack)
		if first {
			zones = append(zones, n.Rack)
		}
		return first
	})
	returns := func(name string) bool { return slices.Contains(returning, name) }
	c.Frozen = slices.DeleteFunc(c.Frozen, func(f workload.Frozen) bool { return returns(f.Node) })
	c.Strikes = slices.DeleteFunc(c.Strikes, func(x workload.Strike) bool {
		return x.ForEver() && slices.ContainsFunc(x.Nodes, returns)
	})
	zone := pick(rng, zones...)
	c.Strikes = append(c.Strikes, workload.Strike{
		At: time.Duration(rng.Int64N(int64(s.Duration))), Kind: workload.StrikeKill,
		Nodes: names(c, func(n *workload.ClusterNode) bool { return n.Broker && n.Rack == zone }),
		Back:  workload.Between(rng, 2*c.Lease, 3*c.Lease),
	})
}

// fleetZone returns the rack of the fleet's instances.
func (r *run) fleetZone() string {
	c := r.set.Cluster
	if !c.Zones && c.Routing == nil {
		return ""
	}
	return c.Nodes[slices.IndexFunc(c.Nodes, func(n workload.ClusterNode) bool { return n.Broker })].Rack
}

// enterZone tells the cloud where the node's machine is, if volumes are bound to zones.
func (n *node) enterZone() {
	if n.r.set.Cluster.Zones && n.r.cloud != nil {
		n.r.cloud.SetZone(n.m, n.Rack)
	}
}

// lastRecoverer reports whether one instance has to stay beyond the minimum: its zone has just one other broker, which
// uses a volume and has to stay, and another zone has a broker too.
func (r *run) lastRecoverer() bool {
	var inZone []*node
	elsewhere := false
	for _, n := range r.nodes {
		switch {
		case !n.Broker || n.gone || n.instance != nil:
		case n.Rack == r.fleetZone():
			inZone = append(inZone, n)
		default:
			elsewhere = true
		}
	}
	running := r.fleet.Running()
	if r.fleetZone() == "" || !elsewhere || len(inZone)+len(running) != 2 {
		return false
	}
	if len(inZone) == 0 {
		n := r.on(running[0].Machine)
		return r.set.Cluster.Fleet.Min == 1 && n != nil && !n.ObjectWAL
	}
	return len(inZone) == 1 && !inZone[0].ObjectWAL
}
