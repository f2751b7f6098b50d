package scale

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/elastic/fleet"
)

// spotState is what the planner knows of the spot pool's ability to deliver.
type spotState struct {
	asked     int           // instances that the last plan wanted in the pool
	delivered time.Duration // when the pool last had that many, on the roster's clock
	retry     time.Duration // when to try again after instances failed to join
	trouble   string        // why launches fall back to on-demand, or ""
}

// resize sets each pool's desired size to its instances plus the launches that are needed. It leaves a refused spot
// request standing, so that spot instances arrive when capacity returns and make on-demand ones surplus.
func (p *Planner) resize(size sizing, pools []fleet.Pool) (actions []Action) {
	r := &p.roster
	spot, onDemand := poolOf(pools, fleet.Spot), poolOf(pools, fleet.OnDemand)
	capacity := r.in(starting, active)
	lacking, room := max(0, size.want-len(capacity)), max(0, p.limit()-len(r.members))
	reason := size.reason
	if n := len(r.in(leaving, missing)); n > 0 && lacking > 0 {
		reason += fmt.Sprintf("; replacing %d draining or without a broker", n)
	}
	failing := p.watchSpot(spot, onDemand)
	launches := map[fleet.Market]int{}
	if onDemand != nil && (spot == nil || p.spot.trouble != "") {
		launches[fleet.OnDemand] = min(lacking, room)
	}
	if spot != nil && (onDemand == nil || !failing) {
		zones := zonesOf(p.view)
		free := slices.DeleteFunc(slices.Clone(capacity), func(m *member) bool {
			_, needed := zones.dependant(m.broker) // its replacement may start in another zone
			return m.held || needed
		})
		if replaceable := count(free, fleet.OnDemand); replaceable+launches[fleet.OnDemand] > 0 {
			room = max(0, p.cfg.Max+1-len(r.members)) // a replacement starts before the instance that it replaces leaves
			if lacking == 0 {
				reason = "replacing on-demand instances with spot"
			}
			lacking = max(lacking, min(size.keep, len(capacity)+lacking)-(len(capacity)-replaceable))
		}
		launches[fleet.Spot] = min(lacking, room-launches[fleet.OnDemand])
	}
	p.spot.asked = count(r.members, fleet.Spot) + launches[fleet.Spot]
	room -= launches[fleet.Spot] + launches[fleet.OnDemand]
	for _, pool := range pools {
		a := Action{Kind: Resize, Market: pool.Market, From: pool.Desired, Reason: reason}
		a.To = count(r.members, pool.Market) + launches[pool.Market]
		if len(p.demand.samples) == 0 { // the previous leader's launches stand until the load is known
			extra := min(room, max(0, a.From-a.To))
			a.To, room = a.To+extra, room-extra
		}
		switch {
		case a.To == a.From:
			continue
		case launches[pool.Market] == 0:
			a.Reason = "no further launch is needed"
		case pool.Market == fleet.OnDemand && p.spot.trouble != "":
			a.Reason = size.reason + "; " + p.spot.trouble
		}
		actions = append(actions, a)
	}
	slices.SortStableFunc(actions, func(a, b Action) int { return cmp.Compare(a.To-a.From, b.To-b.From) })
	return actions
}

// limit returns the most instances to run. Instances with an unrecovered WAL are never terminated, so a full fleet of
// them needs one more broker to recover their WALs.
func (p *Planner) limit() int {
	held := slices.DeleteFunc(p.roster.in(missing), func(m *member) bool { return !m.node.Unrecovered })
	if len(p.view.Brokers) == 0 && len(held) >= p.cfg.Max {
		return p.cfg.Max + 1
	}
	return p.cfg.Max
}

// watchSpot decides whether launches fall back to on-demand. It reports whether spot instances launch but fail to
// join, in which case asking for more would only fill the fleet with them.
func (p *Planner) watchSpot(spot, onDemand *fleet.Pool) (failing bool) {
	if spot == nil {
		return false
	}
	r := &p.roster
	have := count(r.members, fleet.Spot)
	if have >= p.spot.asked {
		p.spot.delivered = r.clock
	}
	if slices.ContainsFunc(r.in(missing), func(m *member) bool { return m.market == fleet.Spot && !m.joined }) {
		p.spot.retry = r.clock + terminateLeads*r.lead
	}
	failing = r.clock < p.spot.retry
	switch {
	case spot.Refused != "" && have < spot.Desired:
		p.spot.trouble = "spot launches are refused: " + spot.Refused
	case r.clock-p.spot.delivered > r.lead/2:
		p.spot.trouble = "spot instances do not arrive"
	case failing:
		p.spot.trouble = "spot instances do not join the cluster"
	default:
		p.spot.trouble = ""
	}
	return failing
}

func poolOf(pools []fleet.Pool, market fleet.Market) *fleet.Pool {
	if at := slices.IndexFunc(pools, func(p fleet.Pool) bool { return p.Market == market }); at >= 0 {
		return &pools[at]
	}
	return nil
}
