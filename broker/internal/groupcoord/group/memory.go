package group

import (
	"maps"
	"slices"
)

// A coordinator estimates the heap that it takes, so that its caller can keep several of them within one budget.
// TestMemoryEstimateFollowsTheHeap compares the estimate with the heap.

// Estimates in bytes, beyond what heapOf counts for the encoding.
const (
	groupCost       = 128
	offsetCost      = 16
	pendingCost     = 704 // mostly its group's map
	transactionCost = 384
	machineCost     = 768 // a group that has members or records in flight
	consumerCost    = 896 // a member of a consumer or share group, stored and live
	topicCost       = 40  // a name in its subscription
	ownerCost       = 72  // a partition that it owns
	listedCost      = 24  // a partition in a target, or a topic in a resolved subscription
)

// heapOf is the heap for n bytes of a snapshot: once decoded, and one and a half times in the copy that checkpoints are
// made from.
func heapOf(n int) int { return n * 5 / 2 }

func (m *memberState) overhead() int {
	return consumerCost + m.size() + len(m.topics)*topicCost + len(m.protocols)*protocolCost
}

// Memory estimates the bytes of heap that the groups take, or will when their records are durable.
func (c *Coordinator) Memory() int {
	return heapOf(c.store.size+c.room.waiting) + c.store.overhead + c.room.live + c.room.machines
}

// Weigh reports about how much of Memory each group takes. It may report a group in several parts.
func (c *Coordinator) Weigh(report func(id string, bytes int)) {
	for _, id := range slices.Sorted(maps.Keys(c.store.groups)) {
		g := c.store.groups[id]
		report(id, g.memory())
	}
	for _, id := range slices.Sorted(maps.Keys(c.groups)) {
		g := c.groups[id]
		bytes := g.charged
		for _, m := range g.members {
			bytes += m.weight
		}
		for _, p := range g.promised {
			bytes += g.promiseWeight(p)
		}
		for _, p := range g.pending {
			bytes += heapOf(p.grows)
		}
		report(id, bytes)
	}
}

func (g *stored) memory() int {
	bytes := heapOf(groupSize(g.id)) + groupCost
	for o := range g.offsets.all {
		bytes += heapOf(o.size()) + offsetCost
	}
	for _, offsets := range g.pending {
		for _, o := range offsets {
			bytes += heapOf(o.size()+pendingOverhead) + pendingCost
		}
	}
	switch {
	case g.membership != nil:
		bytes += heapOf(g.membership.size())
	case g.streams != nil:
		bytes += heapOf(g.streams.Size()) + g.streams.Overhead()
	case g.consumers != nil:
		for _, m := range g.consumers.members {
			bytes += heapOf(m.size()) + m.overhead()
		}
	}
	return bytes
}

// Counts returns how many groups and committed offsets the store has.
func (s *Store) Counts() (groups, offsets int) { return len(s.groups), s.offsets }

// LimitMemory says by how many bytes Memory may grow in the next step. newcomers applies to new groups and new offsets,
// and growth to what existing groups need in order to go on. Steps that take no more memory are never refused.
func (c *Coordinator) LimitMemory(newcomers, growth int) {
	c.room.freeForNew, c.room.freeForGrowth = newcomers, growth
}

// charge updates the memory estimate for g, apart from its stored state and its classic members.
func (c *Coordinator) charge(g *machine) {
	n := 0
	if !g.idle() {
		n = machineCost + len(g.id)
	}
	if cg := g.consumer; cg != nil && n > 0 {
		n += len(cg.owners)*ownerCost + cg.derived
	}
	if g.streams != nil && n > 0 {
		n += g.streams.Memory()
	}
	c.room.machines += n - g.charged
	g.charged = n
}

// derivedMemory is what the targets and the caches behind them take.
func (cg *consumerGroup) derivedMemory() (n int) {
	for _, m := range cg.members {
		n += len(m.target) * listedCost
	}
	for key, topics := range cg.subscriptions {
		n += len(key) + len(topics)*listedCost
	}
	for _, p := range cg.patterns {
		n += len(p.verdicts)
	}
	return n
}
