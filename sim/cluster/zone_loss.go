package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/workload"
)

// Half of the clusters with racks, three controllers and two brokers are spread evenly over three zones, on the object
// WAL. Half of those lose a zone under load, for five leases or for good.
//
// With cluster.zone_loss, the loss of a zone also replaces the lasting cuts. Its nodes lose power, and no reset tells
// the other nodes. The applications are in the other zones, and half of their partitions in the lost one. Both checks
// of lasting.go apply with the same bound, and a Kafka consumer must get every acknowledged record
// (online:ResidentLost). A zone that is "destroyed" loses its disks before the last audit. One that "returns" must
// rejoin while the applications are served.

const regionZones = 3

// drawRegion rebuilds some clusters with racks so that they must survive the loss of a zone: each role is spread
// evenly over three zones, and every WAL is in the store.
func drawRegion(rng *rand.Rand, c *workload.ClusterSettings) {
	brokers := names(c, func(n *workload.ClusterNode) bool { return n.Broker })
	controllers := names(c, func(n *workload.ClusterNode) bool { return n.Controller })
	if c.Nodes[0].Rack == "" || len(brokers) < 2 || len(controllers) < regionZones || rng.IntN(2) == 0 {
		return
	}
	c.ZoneLoss = pick(rng, workload.ZoneReturns, workload.ZoneDestroyed)
	for i := range c.Nodes {
		n := &c.Nodes[i]
		position := max(slices.Index(brokers, n.Name), slices.Index(controllers, n.Name))
		n.Rack, n.ObjectWAL = fmt.Sprint("zone-", position%regionZones), n.Broker
	}
}

// drawZoneStrike takes a zone from half of those clusters under load. It replaces the other permanent losses, beside
// which the quorum could spare no zone.
func drawZoneStrike(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	if c.ZoneLoss == "" {
		return
	}
	c.Frozen = nil
	c.Strikes = slices.DeleteFunc(c.Strikes, func(x workload.Strike) bool { return x.ForEver() })
	if rng.IntN(2) == 0 {
		return
	}
	zone := pick(rng, c.Nodes...).Rack
	c.Strikes = append(c.Strikes, workload.Strike{
		At: time.Duration(rng.Int64N(int64(s.Duration))), Kind: workload.StrikeKill, Back: pick(rng, 0, 5*c.Lease),
		Nodes: names(c, func(n *workload.ClusterNode) bool { return n.Rack == zone }),
	})
}

// chooseZone makes the core all nodes but those of one zone with a broker. It reports whether the cluster can spare
// one.
func (p *lastingPhase) chooseZone() bool {
	if p.r.set.Cluster.ZoneLoss == "" {
		return false
	}
	running := slices.Concat(p.core, p.outside)
	for _, victim := range running {
		l, votes := lastingCuts{}, 0
		for _, n := range running {
			if n.Rack == victim.Rack {
				l.outside = append(l.outside, n)
				l.isolate(n, running) // so that no reset tells the other nodes
				continue
			}
			l.core = append(l.core, n)
			if slices.Contains(p.voters, n) {
				votes++
			}
		}
		if victim.isFixedBroker() && votes >= p.quorum && slices.ContainsFunc(l.core, (*node).isFixedBroker) {
			p.lastingCuts = l
			return true
		}
	}
	return false
}

// isFixedBroker reports whether the node is a broker that no autoscaler can terminate.
func (n *node) isFixedBroker() bool { return n.Broker && n.instance == nil }

// loseZone cuts the power of the nodes outside the core. Applications in the other zones must be served as under
// lasting cuts, although half of them had their partition in the lost zone.
func (p *lastingPhase) loseZone() error {
	r := p.r
	p.brokers = brokersOf(p.core)
	if err := p.connect(); err != nil {
		return err
	}
	defer r.w.Machine(residentMachine).Kill()
	doomed := brokersOf(p.outside)
	r.move(pick(p.rng, doomed...), "mqtt", 0)
	for i := 0; i < len(p.apps); i += appsPerProtocol {
		r.move(pick(p.rng, doomed...), p.apps[i].Name, 0)
	}
	if err := r.w.RunUntil(r.w.Now().Add(workload.Between(p.rng, time.Second, 3*time.Second))); err != nil {
		return err
	}
	r.cutOff = true
	p.block(p.cuts)
	r.crowd.LoseZonalStore(p.outside[0].Rack)
	destroyed := r.set.Cluster.ZoneLoss == workload.ZoneDestroyed
	for _, n := range p.outside {
		n.planned, n.back = true, 0
		n.m.KillWith(sim.Seeded)
		if destroyed {
			n.m.Wipe("meta")
			n.m.Wipe("node")
		}
	}
	if err := p.watch(); err != nil {
		return err
	}
	r.work.Add(workload.WorkZonesLost, 1)
	if destroyed {
		return nil
	}
	return p.restoreZone()
}

// restoreZone starts the lost nodes again, which must disturb the applications no more than their loss.
func (p *lastingPhase) restoreZone() error {
	for _, c := range p.cuts {
		p.unblock(c)
	}
	for _, n := range p.outside {
		if n.instance == nil {
			n.revive()
		}
	}
	return p.watch()
}

func brokersOf(nodes []*node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return !n.Broker })
}
