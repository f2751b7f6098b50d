package scale

import (
	"slices"

	"github.com/weirmq/weir/controller/elastic/fleet"
)

// inferInstances returns the pools with a guess at the instances of those that the provider could not describe. Their
// brokers may well serve, and must then be neither replaced nor left out of Config.Max.
func (p *Planner) inferInstances(pools []fleet.Pool, nodes []Node) []fleet.Pool {
	pools = slices.Clone(pools)
	listed := map[string]bool{}
	for _, pool := range pools {
		for _, instance := range pool.Instances {
			listed[instance.ID] = true
		}
	}
	add := func(id string, belongs func(fleet.Pool) bool) {
		i := slices.IndexFunc(pools, func(pool fleet.Pool) bool { return pool.Error != "" && belongs(pool) })
		if i >= 0 && !listed[id] {
			listed[id] = true
			pools[i].Instances = append(pools[i].Instances, fleet.Instance{ID: id})
		}
	}
	// An instance is dropped once its broker is overdue, or a deleted pool would use up Config.Max for ever.
	for _, m := range p.roster.in(starting, active) {
		add(m.id, func(pool fleet.Pool) bool { return pool.Zone == m.zone && pool.Market == m.market })
	}
	// A new leader has no earlier description, but it knows the racks of the live brokers.
	for _, n := range nodes {
		if b := brokerOf(p.view, n.ID); b != nil && n.Live {
			add(n.Instance, func(pool fleet.Pool) bool { return pool.Zone == "" || pool.Zone == b.Rack })
		}
	}
	return pools
}
