package group

import "github.com/weirmq/weir/internal/invariant"

func deleteOffsets(g *machine, e DeleteOffsets) {
	refuse := func(k Kind) { g.reply(e.Token, DeleteOffsetsResult{Kind: k}) }
	switch {
	case g.state == Dead:
		refuse(NotFound)
		return
	case g.state != Empty && g.protocolType != consumerProtocol:
		refuse(NonEmpty)
		return
	case g.room.crowded():
		refuse(NotAvailable)
		return
	}
	result := DeleteOffsetsResult{Kinds: make([]Kind, len(e.Parts))}
	subscribed, pending := subscriptionOf(g), g.coord.pendingOffsets(g.id)
	var parts []Part // only those with an offset, so that the record is smaller than the state
	seen := map[Part]bool{}
	for i, asked := range e.Parts {
		if subscribed(asked.Topic) {
			result.Kinds[i] = Subscribed
			continue
		}
		for _, p := range []Part{asked, {Topic: asked.Topic, Partition: asked.Partition}} {
			if _, stored := g.room.store.Offset(g.id, p); (stored || pending(p)) && !seen[p] {
				parts, seen[p] = append(parts, p), true
			}
		}
	}
	if len(parts) == 0 {
		g.reply(e.Token, result)
		return
	}
	g.persist(encodeDropped(g.id, parts), 0, func() { g.reply(e.Token, result) }, func() { refuse(NotCoordinator) })
}

// pendingOffsets returns a test for the partitions that a group has a commit in flight or in a transaction for.
func (c *Coordinator) pendingOffsets(id string) func(Part) bool {
	inFlight := NewStore()
	for _, record := range c.records[id] {
		if err := inFlight.Apply(record); err != nil {
			invariant.Fail(invariant.StateMatchesLog, "group %q: pending record: %v", id, err)
		}
	}
	return func(p Part) bool {
		_, ok := inFlight.Offset(id, p)
		return ok || inFlight.isUnstable(id, p) || c.store.isUnstable(id, p)
	}
}
