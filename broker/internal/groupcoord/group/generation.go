package group

// A generation is stored before any JoinGroup response announces it, so that no later coordinator reuses its number or
// returns to an earlier one. It is stored with its members and no leader, from which the next coordinator resumes the
// rebalance.

// SkipGenerations makes every new generation and group epoch at least first. It is for a coordinator that has lost
// records, and so does not know all the numbers that it has used.
func (c *Coordinator) SkipGenerations(first int32) { c.firstGeneration = first }

func (c *Coordinator) nextGeneration(after int32) int32 {
	if after >= 0 && after < c.firstGeneration {
		return c.firstGeneration
	}
	return after + 1
}

// storeGeneration starts the next generation and announces it once it is durable. It reports false, and changes
// nothing, if there is no room for the record.
func storeGeneration(g *machine) bool {
	previous := g.protocol
	g.protocol = g.choose()
	next := g.membership(nil)
	next.Since, next.Generation, next.Leader = g.now.Wall, g.coord.nextGeneration(g.generation), ""
	for i, m := range g.members {
		if m.join.on {
			next.Members[i].Assignment = nil // its subscription says what it still owns
		}
	}
	record, k := g.record(next)
	// Store the generation without its members if the full record was refused and the previous record had no members
	// either (g.peopled is false), because then no member owns a partition.
	if k != OK && !g.peopled {
		next.Protocol, next.Members = "", nil
		record, k = g.record(next)
	}
	if k != OK {
		g.protocol = previous
		return false
	}
	g.generation, g.state, g.peopled = next.Generation, CompletingRebalance, len(next.Members) > 0
	// persist gives the record its id, so the callback reads id only after it is set below.
	var id uint64
	g.persist(record, groupSize(g.id)+next.size(), func() { generationStored(g, id) }, nil)
	id = *g.ids
	g.storing = id
	return true
}

// generationStored continues the rebalance that waited for the record with this id.
func generationStored(g *machine, id uint64) {
	if g.storing != id {
		return // a later generation has replaced it
	}
	g.storing = 0
	switch g.state {
	case CompletingRebalance:
		announceGeneration(g)
	case PreparingRebalance: // the members changed meanwhile, and their joins are still parked
		g.completeIfAllJoined()
	}
}

// announceGeneration responds to the joins and starts the sync phase.
func announceGeneration(g *machine) {
	g.syncEnds = g.after(g.rebalanceTimeout())
	g.arm(g.syncEnds)
	for _, m := range g.members {
		g.endJoin(m, g.joined(m))
		m.fresh, m.mustSync = false, true
		g.heard(m)
	}
}

// refuseJoins tells the members to retry. New ones are removed, because they may not know their ids.
func refuseJoins(g *machine) {
	for i := 0; i < len(g.members); {
		m := g.members[i]
		if m.join.on {
			g.endJoin(m, failedJoin(NotAvailable, m.id))
			g.heard(m)
		}
		if m.fresh {
			g.remove(m)
		} else {
			i++
		}
	}
	g.joinEnds = g.after(g.rebalanceTimeout())
	g.arm(g.joinEnds)
	if len(g.members) == 0 {
		g.complete()
	}
}
