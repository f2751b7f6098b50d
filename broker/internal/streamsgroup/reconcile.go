package streamsgroup

import "slices"

// refreshLayout follows the catalog. The layout is replaced only if one of the topology's topics has changed.
func (g *Group) refreshLayout() {
	catalog := g.coord.Catalog()
	if catalog == g.catalog {
		return
	}
	g.catalog = catalog
	if g.layout != nil && slices.Equal(g.layout.found, g.topology.lookUp(catalog)) {
		return
	}
	g.layout = newLayout(g.topology, catalog)
	if slices.ContainsFunc(g.members, func(m *member) bool { return m.endpoint.isSet() }) {
		g.endpointsChanged()
	}
}

// updateTargets runs the assignor if the members, the topics or the settings have changed, or returns why it must wait.
func (g *Group) updateTargets(standbys int) *Status {
	switch {
	case g.coord.Now() < g.delayEnds:
		return statusf(AssignmentDelayed, "the first assignment waits for streams.initial.rebalance.delay.ms")
	case g.targetEpoch == g.epoch && g.assignedFor == g.basis(standbys, g.assignedFor.racked):
		return nil
	}
	in := assignorInput{tasks: g.layout.tasks, standbys: standbys}
	basis := g.basis(standbys, slices.ContainsFunc(g.members, func(m *member) bool { return m.rack != "" }))
	if basis.racked {
		in.racks = g.taskRacks()
	}
	for i := range g.topology.Subtopologies {
		in.stateful = append(in.stateful, len(g.topology.Subtopologies[i].Changelogs) > 0)
	}
	for _, m := range g.members {
		in.members = append(in.members, assignorMember{m.process, m.target, m.offsets, m.rack})
	}
	memory := replicaCost * g.layout.inputs * min(1+standbys, len(g.members))
	if !g.coord.Reserve(memory - g.reserved) {
		return statusf(AssignmentDelayed, "the group coordinator has no memory for an assignment of %d bytes", memory)
	}
	for i, target := range assign(in) {
		if g.targetEpoch == g.epoch && !slices.Equal(g.members[i].target, target) {
			g.bumpEpoch()
		}
		g.members[i].target = target
	}
	g.reserved, g.assignedFor, g.targetEpoch = memory, basis, g.epoch
	return nil
}

// reconcile moves m one step towards its target. It first revokes what m must give up. Once m has confirmed that, m
// gets the target's epoch, and each new replica as soon as it is free. owned is what m reports that it holds, or nil
// if it did not report.
func (g *Group) reconcile(m *member, owned replicaSet) {
	unreleased := func(h heldReplica) bool { return h.revoking && (owned == nil || owned.has(h.replica)) }
	if slices.ContainsFunc(m.held, unreleased) {
		return
	}
	next := m.memberState
	next.previousEpoch, next.held = m.epoch, slices.DeleteFunc(slices.Clone(m.held), isRevoked)
	for i := range next.held {
		h := &next.held[i]
		h.revoking = !m.target.has(h.replica)
		if h.since == 0 {
			h.since = g.targetEpoch
		}
	}
	if slices.ContainsFunc(next.held, unreleased) {
		if m.isRevoking() { // so that the released tasks are not committed under the member's epoch
			next.epoch = min(m.epoch+1, g.targetEpoch)
		}
		g.setDeadline(g.put(m, next))
		return
	}
	kept := slices.DeleteFunc(next.held, isRevoked)
	next.epoch, next.held = g.targetEpoch, kept
	if gained := g.available(m, &next); len(gained) > 0 {
		next.held = slices.Concat(kept, gained)
		slices.SortFunc(next.held, func(a, b heldReplica) int { return compareReplicas(a.replica, b.replica) })
		if g.admit(m, &next, 0) != nil {
			next.held = kept // a later heartbeat tries again
		}
	}
	if next.epoch != m.epoch || !slices.Equal(next.held, m.held) {
		g.put(m, next).deadline = 0
	}
}

func isRevoked(h heldReplica) bool { return h.revoking }

// available returns the replicas of m's target that next lacks and that m can take now. No other member of m's process
// may hold the task, and an active replica must have no other owner.
func (g *Group) available(m *member, next *memberState) (gained []heldReplica) {
	for _, r := range m.target {
		if _, kept := next.holding(r); kept {
			continue
		}
		others := g.hosted[processTask{m.process, r.task}]
		for _, standby := range []bool{false, true} {
			if _, own := m.holding(replica{r.task, standby}); own { // m releases its own replica in this step
				others--
			}
		}
		owner := g.owners[r.task]
		if others == 0 && (r.standby || owner == nil || owner == m) {
			gained = append(gained, heldReplica{replica: r, since: g.targetEpoch})
		}
	}
	return gained
}
