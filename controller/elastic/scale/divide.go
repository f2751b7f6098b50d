package scale

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/load"
)

// This file divides the fleet's size among its sections, which are its zones. Each section gets three numbers: need is
// what its own load and minimum require, want is the size to launch up to, and keep is the size to drain down to.

// divide sizes the sections. Each zone gets what its own load needs, and together they get at least what the whole
// fleet needs, which includes the minimum, headroom, connections and backlog.
func (p *Planner) divide(whole sizing, pack *packing) {
	if len(p.sections) == 1 && p.sections[0].zone == "" {
		p.sections[0].sizing = whole
		return
	}
	loads := p.zoneLoads()
	for _, s := range p.sections {
		p.sizeZone(s, whole, pack, loads[s.zone])
	}
	p.divideWanted(whole)
	p.divideKept(whole)
}

// zoneLoads returns the partitions that each zone leads, and those that the balancer would bring there if it had room.
// Without the latter, a zone that returns would never outgrow its first brokers.
func (p *Planner) zoneLoads() map[string][]load.Partition {
	for _, b := range p.view.Brokers {
		p.zoneOf[b.ID] = b.Rack
	}
	for _, m := range p.roster.in(active, leaving) {
		p.zoneOf[m.node.ID] = m.zone
	}
	loads := map[string][]load.Partition{}
	if len(p.demand.partitions) == 0 {
		return loads
	}
	for _, x := range p.demand.partitions {
		zone := p.zoneOf[x.Broker]
		loads[zone] = append(loads[zone], x)
	}
	var names []string
	for _, s := range p.sections {
		names = append(names, s.zone)
	}
	all := p.sampled.All()
	placed := make([]load.Placed, len(all))
	for i := range all {
		zone := p.zoneOf[all[i].Broker]
		if !slices.Contains(names, zone) {
			names = append(names, zone)
		}
		free := !all[i].Pinned && !all[i].Coordinates // coordinators stay on the fixed brokers
		placed[i] = load.Placed{Partition: &all[i], Zone: slices.Index(names, zone), Free: free}
	}
	if slices.Contains(names, "") { // the balancer ignores zones too
		return loads
	}
	load.Spread(placed, len(names), func(int, int) bool { return true })
	for _, x := range placed {
		if zone := names[x.Zone]; zone != p.zoneOf[x.Broker] {
			loads[zone] = append(loads[zone], *x.Partition)
		}
	}
	return loads
}

// sizeZone sizes a zone for its share of the cluster's forecast. A forecast for the zone alone would mistake partition
// moves for trends.
func (p *Planner) sizeZone(s *section, whole sizing, all *packing, partitions []load.Partition) {
	elsewhere := func(b load.Broker) bool { return p.zoneOf[b.ID] != s.zone }
	pack := &packing{
		target: all.target, model: all.model, partitions: partitions,
		outside: slices.DeleteFunc(slices.Clone(all.outside), elsewhere),
		fleet:   slices.DeleteFunc(slices.Clone(all.fleet), elsewhere),
	}
	own, total := pack.total(), all.total()
	share := (own.In + own.Out) / max(1, total.In+total.Out)
	headroom := Headroom{Percent: p.cfg.Headroom.Percent}
	s.sizing = sizing{serving: whole.serving.inZone(s.zone), wanted: share * whole.wanted, kept: share * whole.kept}
	s.floor = max(0, s.minimum-len(pack.outside))
	s.need = headroom.size(pack, s.wanted, p.cfg.Max)
	if p.model.Capacity == 0 {
		s.need = min(s.need, maxUnmeasured)
	}
	s.reason = fmt.Sprintf("the zone's part of the forecast is %s in and out", rate(s.wanted))
	if s.need < s.floor {
		s.need, s.reason = s.floor, fmt.Sprintf("the zone's minimum number of brokers is %d", s.minimum)
	}
	s.want, s.keep = s.need, headroom.size(pack, s.kept, p.cfg.Max)
}

// bySpare sorts first the zone whose want exceeds its need the least. Among equals, a zone that already runs more
// instances than it wants comes first, so that a running instance is not replaced by a launch in another zone.
func bySpare(a, b *section) int {
	return cmp.Or((a.want-a.need)-(b.want-b.need), min(1, b.capacity()-b.want)-min(1, a.capacity()-a.want))
}

// divideWanted adjusts each section's want in four steps. It deals out what the whole fleet wants beyond the sum, cuts
// back the zones that cannot grow, gives their shortfall to healthy zones, and takes away what exceeds Config.Max.
func (p *Planner) divideWanted(whole sizing) {
	wanted := func(s *section) int { return s.want }
	p.deal(whole.want-p.sum(wanted), func(*section) bool { return true }, bySpare, func(s *section) {
		s.want++
		s.reason = whole.reason
	})
	for _, s := range p.sections {
		if !s.offers(fleet.Spot) && !s.offers(fleet.OnDemand) {
			s.want = min(s.want, s.capacity())
		} else if s.blocked() { // one request stands, to show when the zone can grow again
			s.want = min(s.want, max(s.expected(), len(s.serving))+1)
		}
	}
	healthy := func(s *section) bool { return !s.blocked() && !s.down() }
	p.deal(whole.want-p.sum((*section).expected), healthy, bySpare, func(s *section) {
		s.want++
		s.reason = whole.reason + "; another zone is down or cannot grow"
	})
	// The first to give up an instance is a zone above its floor, then the one with the most beyond its need, then the one
	// with the most launches outstanding.
	richest := func(a, b *section) int {
		return cmp.Or(min(1, b.want-b.floor)-min(1, a.want-a.floor), (b.want-b.need)-(a.want-a.need),
			b.lacking()-a.lacking())
	}
	p.deal(p.sum(wanted)-p.cfg.Max, func(s *section) bool { return s.want > 0 }, richest, func(s *section) { s.want-- })
}

// divideKept adjusts each section's keep, so that the sum reaches the whole fleet's as far as brokers are serving, and
// stays within Config.Max. No section keeps fewer than it wants, or than its brokers that must not be drained.
func (p *Planner) divideKept(whole sizing) {
	least := func(s *section) int { return max(s.want, s.serving.held()) }
	for _, s := range p.sections {
		s.keep = max(least(s), min(s.keep, s.capacity()))
	}
	kept := p.sum(func(s *section) int { return s.keep })
	leanest := func(a, b *section) int { return (a.keep - a.need) - (b.keep - b.need) }
	p.deal(whole.keep-kept, func(s *section) bool { return s.keep < len(s.serving) }, leanest,
		func(s *section) { s.keep++ })
	p.deal(kept-p.cfg.Max, func(s *section) bool { return s.keep > least(s) },
		func(a, b *section) int { return leanest(b, a) }, func(s *section) { s.keep-- })
}
