package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim/workload"
)

// brokersPerZone is how many brokers the autoscaler promises a zone in which one does not suffice.
const brokersPerZone = 2

// drawFleetZones gives most fleets of clusters with racks a pool in each, and takes a zone from half of those. In half
// of them, one broker outside the fleet runs on a spot instance.
func drawFleetZones(rng *rand.Rand, s *workload.Settings) {
	c, f := s.Cluster, s.Cluster.Fleet
	if f == nil || c.Nodes[0].Rack == "" || rng.IntN(3) == 0 {
		return
	}
	addZonePools(c)
	if rng.IntN(2) == 0 {
		f.Events = append(f.Events, workload.FleetEvent{
			At: time.Duration(rng.Int64N(int64(s.Duration))), Kind: workload.FleetZone, Pick: rng.IntN(len(f.Zones)),
			For: time.Duration(rng.Int64N(int64(s.Duration / 2))),
		})
	}
	if rng.IntN(2) == 0 {
		spot := pick(rng, names(c, func(n *workload.ClusterNode) bool { return n.Broker })...)
		for i := range c.Nodes {
			c.Nodes[i].Spot = c.Nodes[i].Name == spot
		}
	}
}

// addZonePools gives the fleet a pool in each rack that has a broker.
func addZonePools(c *workload.ClusterSettings) {
	f := c.Fleet
	for _, n := range c.Nodes {
		if n.Broker && n.Rack != "" && !slices.Contains(f.Zones, n.Rack) {
			f.Zones = append(f.Zones, n.Rack)
		}
	}
	f.Max = max(f.Max, brokersPerZone*len(f.Zones))
}

// sufficesAlone reports whether the node may be its zone's only broker. No instance may, because at rest all are spot.
func (n *node) sufficesAlone() bool { return n.isFixedBroker() && n.ObjectWAL && !n.Spot }

// zoneMinimum returns how many brokers the autoscaler promises the zone that has these.
func zoneMinimum(brokers []*node) int {
	hasVolume := slices.ContainsFunc(brokers, func(n *node) bool { return !n.ObjectWAL })
	if !hasVolume && slices.ContainsFunc(brokers, (*node).sufficesAlone) {
		return 1
	}
	return brokersPerZone
}

// zoneFloors returns how many instances the zones need besides the run's own brokers, and the zones that lack some.
func zoneFloors(r *run) (floor int, short []string) {
	brokers := map[string][]*node{}
	own, allOwn := map[string]int{}, 0
	for _, n := range r.nodes {
		if !n.Broker || n.gone || n.up == nil {
			continue
		}
		brokers[n.Rack] = append(brokers[n.Rack], n)
		if n.instance == nil {
			own[n.Rack]++
			allOwn++
		}
	}
	for _, zone := range r.set.Cluster.Fleet.Zones {
		least := zoneMinimum(brokers[zone])
		floor += max(0, least-own[zone])
		if len(brokers[zone]) < least {
			short = append(short, fmt.Sprintf("zone %s has %d brokers, but its minimum is %d", zone, len(brokers[zone]), least))
		}
	}
	// Whatever the zones need, one broker must be left after the loss of another.
	return max(floor, 2-allOwn), short
}

// unevenTopics lists the topics with a movable partition in a zone that has the most, and two more than another.
func unevenTopics(s *metadata.State) (list []string) {
	for _, t := range s.Topics() {
		counts, seats := map[string]int{}, s.SeatsFor(t.ID)
		for _, seat := range seats {
			counts[seat.Rack] += seat.Topic
		}
		if _, unzoned := counts[""]; unzoned {
			return nil
		}
		least, most := len(t.Streams), 0
		for _, seat := range seats {
			least, most = min(least, counts[seat.Rack]), max(most, counts[seat.Rack])
		}
		movable := func(stream uint64) bool {
			p, _ := s.PartitionOf(stream)
			leader, _ := s.Broker(p.Owner)
			_, pinned := s.Pin(stream)
			return p.Owned && !p.Holed && !p.Deleting && !pinned && counts[leader.Rack] == most
		}
		if most-least > 1 && !metadata.HasCoordinators(t.Name) && slices.ContainsFunc(t.Streams, movable) {
			list = append(list, fmt.Sprintf("topic %s is spread over the zones as %v", t.Name, counts))
		}
	}
	return list
}
