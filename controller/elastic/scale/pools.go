package scale

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
)

// supply is what the planner knows of a pool's ability to deliver.
type supply struct {
	asked     int           // instances that the last plan wanted in the pool
	delivered time.Duration // when the pool last had as many as asked, on the roster's clock
	retry     time.Duration // when to try again after instances failed to join
	trouble   string        // why launches fall back to on-demand or to other zones, or ""
	failing   bool          // instances launch but do not join, so asking for more would only fill the fleet with them
}

// watch updates the supply from a description of its pool, given the members of the pool's section.
func (s *supply) watch(r *roster, pool fleet.Pool, all members) {
	have := count(all, pool.Market)
	if have >= s.asked {
		s.delivered = r.clock
	}
	if slices.ContainsFunc(all.in(missing), func(m *member) bool { return m.market == pool.Market && !m.joined }) {
		s.retry = r.clock + terminateLeads*r.lead
	}
	s.failing = r.clock < s.retry
	switch {
	case pool.Error != "":
		s.asked = 0
		s.trouble = fmt.Sprintf("the %s pool is unavailable", pool.Market)
	case pool.Refused != "" && have < pool.Desired:
		s.trouble = fmt.Sprintf("%s launches are refused: %s", pool.Market, pool.Refused)
	case r.clock-s.delivered > r.lead/2:
		s.trouble = fmt.Sprintf("%s instances do not arrive", pool.Market)
	case s.failing:
		s.trouble = fmt.Sprintf("%s instances do not join the cluster", pool.Market)
	default:
		s.trouble = ""
	}
}

// resize sets each pool's desired size to its instances plus the launches that are needed. It also returns
// what those sizes leave of Config.Max.
func (p *Planner) resize() (actions []Action, spare int) {
	for _, s := range p.sections {
		s.granted = 0
	}
	running := len(p.roster.members)
	// Grant the launches that the limit allows one by one, each to the section with the smallest share of what it wants.
	// The comparison is of those two fractions, cross-multiplied.
	p.deal(p.limit()-running, func(s *section) bool { return s.granted < s.lacking() },
		func(a, b *section) int { return (a.capacity()+a.granted)*b.want - (b.capacity()+b.granted)*a.want },
		func(s *section) { s.granted++ })
	spare = p.cfg.Max - running - p.sum(func(s *section) int { return s.granted })
	for _, s := range p.sections {
		launches, reason := p.launches(s, spare)
		spare -= launches[fleet.Spot] + launches[fleet.OnDemand] - s.granted
		for _, pool := range s.pools {
			if pool.Error != "" {
				continue
			}
			a := Action{Kind: Resize, Zone: s.zone, Market: pool.Market, From: pool.Desired, Reason: reason}
			a.To = count(s.members, pool.Market) + launches[pool.Market]
			s.supply[pool.Market].asked = a.To
			if len(p.demand.samples) == 0 { // the previous leader's launches stand until the load is known
				extra := max(0, min(spare, a.From-a.To))
				a.To, spare = a.To+extra, spare-extra
			}
			switch trouble := s.supply[fleet.Spot].trouble; {
			case a.To == a.From:
				continue
			case launches[pool.Market] == 0:
				a.Reason = "no further launch is needed"
			case pool.Market == fleet.OnDemand && trouble != "":
				a.Reason = s.reason + "; " + trouble
			}
			actions = append(actions, a)
		}
	}
	// Pools shrink before others grow.
	slices.SortStableFunc(actions, func(a, b Action) int { return cmp.Compare(a.To-a.From, b.To-b.From) })
	return actions, max(0, spare)
}

// launches returns a section's launches, indexed by fleet.Market. spare is what Config.Max leaves beyond all granted
// launches. While spot launches are refused, on-demand instances are launched but the spot request stays in place. Spot
// instances then arrive when capacity returns, and make the on-demand ones surplus.
func (p *Planner) launches(s *section, spare int) (launches [2]int, reason string) {
	spot, onDemand := s.offers(fleet.Spot), s.offers(fleet.OnDemand)
	lacking, room := s.lacking(), s.granted
	reason = s.reason
	if n := len(s.members.in(leaving, missing)); n > 0 && lacking > 0 {
		reason += fmt.Sprintf("; replacing %d draining or without a broker", n)
	}
	if onDemand && (!spot || s.supply[fleet.Spot].trouble != "") {
		launches[fleet.OnDemand] = s.granted
	}
	if !spot || onDemand && s.supply[fleet.Spot].failing {
		return launches, reason
	}
	zones := p.unmanagedZones(s)
	free := slices.DeleteFunc(s.members.in(starting, active), func(m *member) bool {
		_, needed := zones.dependant(m.broker) // its replacement may start in another zone
		return m.held || needed
	})
	if replaceable := count(free, fleet.OnDemand); replaceable+launches[fleet.OnDemand] > 0 {
		room += max(0, spare+1) // a replacement starts before the instance that it replaces leaves
		if lacking == 0 {
			reason = "replacing on-demand instances with spot"
		}
		lacking = max(lacking, min(s.keep, s.capacity()+lacking)-(s.capacity()-replaceable))
	}
	launches[fleet.Spot] = min(lacking, room-launches[fleet.OnDemand])
	return launches, reason
}

func (s *section) offers(market fleet.Market) bool {
	return slices.ContainsFunc(s.pools, func(p fleet.Pool) bool { return p.Market == market && p.Error == "" })
}

// limit returns the most instances to run. That is Config.Max, or one more in two cases:
//   - The fleet or a zone has only instances with an unrecovered WAL. Those are never terminated, so it needs another
//     broker to recover their WALs.
//   - A section has a broker that is due to be drained. Its replacement in another zone starts before it leaves.
func (p *Planner) limit() int {
	for _, s := range p.sections {
		held := slices.DeleteFunc(s.members.in(missing), func(m *member) bool { return !m.node.Unrecovered })
		stranded := len(p.view.Brokers) == 0 && len(held) >= p.cfg.Max || s.zone != "" && len(held) > 0 && s.capacity() == 0
		if stranded || p.due(s) > 0 {
			return p.cfg.Max + 1
		}
	}
	return p.cfg.Max
}
