package zoneroute

import "slices"

// planner assigns routes. A route gives one broker, the target, an entry in another zone: the broker that accepts that
// zone's clients on one of its ports and tunnels them to the target. The planner does no I/O.
type planner struct {
	*table
	routes map[*member][]route // by target
	ports  map[*member][]int32 // in use, by entry
}

// plan returns the routes of each target. A change disconnects clients, so it keeps every route that still works. With
// rebalance it also moves at most one route in each zone, to an entry that serves at least two routes fewer.
func plan(t *table, rebalance bool) map[*member][]route {
	p := planner{table: t, routes: map[*member][]route{}, ports: map[*member][]int32{}}
	for _, target := range t.members {
		for _, r := range target.routes {
			// Two brokers may have planned at once, and chosen the same port.
			if entry := t.byEpoch[r.Entry]; entry != nil && p.canServe(entry, target) && !p.uses(entry, r.Port) {
				p.add(target, r)
			}
		}
	}
	for _, zone := range t.zones() {
		for _, target := range t.members {
			if p.routeIndex(target, zone) < 0 {
				p.assign(target, p.leastLoaded(target, zone))
			}
		}
		if rebalance {
			p.moveOne(zone)
		}
	}
	return p.routes
}

// canServe reports whether entry can take one more route to target. It must be in another zone, have the same kind of
// listener, not be draining, not have declined the target, and have a free port besides its fallback port.
func (p *planner) canServe(entry, target *member) bool {
	return entry.zone != target.zone && entry.sameListener(&target.offer) && !entry.draining &&
		!slices.Contains(entry.Declined, target.Epoch) && len(p.ports[entry]) < int(entry.Ports-1)
}

func (p *planner) uses(entry *member, port int32) bool { return slices.Contains(p.ports[entry], port) }

func (p *planner) routeIndex(target *member, zone string) int {
	return slices.IndexFunc(p.routes[target], func(r route) bool { return p.byEpoch[r.Entry].zone == zone })
}

func (p *planner) add(target *member, r route) {
	entry := p.byEpoch[r.Entry]
	p.routes[target] = append(p.routes[target], r)
	p.ports[entry] = append(p.ports[entry], r.Port)
}

// leastLoaded returns the possible entry with the fewest routes, or nil. Among equals it prefers one whose own entry is
// the target, because such a pair reads both links with one GET.
func (p *planner) leastLoaded(target *member, zone string) (best *member) {
	for _, entry := range p.members {
		if entry.zone != zone || !p.canServe(entry, target) {
			continue
		}
		mutual := slices.ContainsFunc(p.routes[entry], func(r route) bool { return r.Entry == target.Epoch })
		if more := len(p.ports[entry]) - len(p.ports[best]); best == nil || more < 0 || more == 0 && mutual {
			best = entry
		}
	}
	return best
}

// assign adds a route to target through entry, and does nothing if entry is nil. It derives the port from the target's
// id, so that a client's stale address rarely leads to another broker.
func (p *planner) assign(target, entry *member) {
	if entry == nil {
		return
	}
	first, count := entry.FirstPort+1, entry.Ports-1
	slot := target.ID % count
	for p.uses(entry, first+slot) {
		slot = (slot + 1) % count
	}
	// The version of the entities serves as the generation. Metadata applies the change only at that version and then
	// raises it, so a later route has a higher generation.
	p.add(target, route{Entry: entry.Epoch, Port: first + slot, Generation: p.version})
}

// moveOne moves the route of a zone that gains most from going to the least loaded entry, if the loads of the two
// entries differ by at least two.
func (p *planner) moveOne(zone string) {
	var moved, to *member
	widest := 1
	for _, target := range p.members {
		i, entry := p.routeIndex(target, zone), p.leastLoaded(target, zone)
		if i < 0 || entry == nil {
			continue
		}
		from := p.byEpoch[p.routes[target][i].Entry]
		if gap := len(p.ports[from]) - len(p.ports[entry]); gap > widest {
			moved, to, widest = target, entry, gap
		}
	}
	if moved != nil {
		i := p.routeIndex(moved, zone)
		p.routes[moved] = slices.Delete(p.routes[moved], i, i+1)
		p.assign(moved, to)
	}
}
