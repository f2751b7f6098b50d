package scale

import (
	"slices"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/load"
)

// ZoneMinimum is the fewest brokers in a zone that has a pool, unless one suffices there. With two, one can take the
// other's partitions and recover its WAL volume.
const ZoneMinimum = 2

// setMinimums decides for each zone whether its minimum is one broker or ZoneMinimum.
func (p *Planner) setMinimums(pack *packing) {
	for _, s := range p.sections {
		s.minimum = ZoneMinimum
		if s.zone != "" && p.oneSuffices(s, pack) {
			s.minimum = 1
		}
	}
}

// oneSuffices reports whether a zone may be left with one broker. Other zones must be able to recover its WALs, and no
// loss of a spot instance may empty it.
func (p *Planner) oneSuffices(s *section, pack *packing) bool {
	if p.view.HasVolumes[s.zone] {
		return false
	}
	inZone := func(b load.Broker) bool { return b.Rack == s.zone }
	onDemand := func(b load.Broker) bool {
		// Otherwise a late first report to a new leader would launch an instance. Nothing is drained until it arrives.
		return inZone(b) && b.ObjectWAL && (b.OnDemand || isAwaited(b))
	}
	// A broker outside the fleet fills a minimum of one by itself, so all instances could be drained from beside it.
	if slices.ContainsFunc(pack.outside, inZone) {
		return slices.ContainsFunc(pack.outside, onDemand)
	}
	// Beside a spot pool, an on-demand instance stays only until a spot instance replaces it.
	if slices.ContainsFunc(s.pools, func(pool fleet.Pool) bool { return pool.Market == fleet.Spot }) {
		return false
	}
	// Any instance may be the one that stays. If the only suitable one were drained, the zone would launch another.
	members := s.members.in(active)
	return len(members) > 0 && !slices.ContainsFunc(members, func(m *member) bool { return !onDemand(m.broker) })
}

// sizeForLoss returns the fewest fleet brokers with which the cluster still carries the traffic, at full capacity,
// after the loss of any one broker. It is 0 unless a zone's minimum is one, because only that minimum lets a zoned
// cluster become so small that the capacity above the target falls far short of a whole broker.
func (p *Planner) sizeForLoss(pack *packing, traffic float64) int {
	if !slices.ContainsFunc(p.sections, func(s *section) bool { return s.minimum == 1 }) {
		return 0
	}
	return pack.sizeAfterLoss(traffic, p.cfg.Max)
}
