package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/sim/workload"
)

// brokersPerZone is how many brokers the autoscaler promises each zone.
const brokersPerZone = 2

// drawFleetZones gives most fleets of clusters with racks a pool in each, and takes a zone from half of those.
func drawFleetZones(rng *rand.Rand, s *workload.Settings) {
	f := s.Cluster.Fleet
	if f == nil || s.Cluster.Nodes[0].Rack == "" || rng.IntN(3) == 0 {
		return
	}
	for _, n := range s.Cluster.Nodes {
		if n.Broker && n.Rack != "" && !slices.Contains(f.Zones, n.Rack) {
			f.Zones = append(f.Zones, n.Rack)
		}
	}
	f.Max = max(f.Max, brokersPerZone*len(f.Zones))
	if rng.IntN(2) == 0 {
		f.Events = append(f.Events, workload.FleetEvent{
			At: time.Duration(rng.Int64N(int64(s.Duration))), Kind: workload.FleetZone, Pick: rng.IntN(len(f.Zones)),
			For: time.Duration(rng.Int64N(int64(s.Duration / 2))),
		})
	}
}

// zoneFloors returns how many instances the zones need besides the run's own brokers, and the zones that lack some.
func zoneFloors(r *run) (floor int, short []string) {
	own, all := map[string]int{}, map[string]int{}
	for _, n := range r.nodes {
		if !n.Broker || n.gone || n.up == nil {
			continue
		}
		all[n.Rack]++
		if n.instance == nil {
			own[n.Rack]++
		}
	}
	for _, zone := range r.set.Cluster.Fleet.Zones {
		floor += max(0, brokersPerZone-own[zone])
		if all[zone] < brokersPerZone {
			short = append(short, fmt.Sprintf("zone %s has %d brokers", zone, all[zone]))
		}
	}
	return floor, short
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
		if most-least > 1 && slices.ContainsFunc(t.Streams, movable) {
			list = append(list, fmt.Sprintf("topic %s is spread over the zones as %v", t.Name, counts))
		}
	}
	return list
}
