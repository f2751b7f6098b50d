package assignor

import (
	"cmp"
	"slices"
)

// passesMax bounds the balancing of members with different subscriptions. Equal subscriptions need one pass.
const passesMax = 32

// Uniform balances partition counts and otherwise keeps the previous assignment. No member ends up with a partition
// that a member with at least two fewer could take. It returns each member's partitions, sorted.
func Uniform(g Group) [][]Partition {
	pools, poolOf := g.pools()
	// Partitions with few candidates are placed first.
	slices.SortStableFunc(pools, func(a, b *pool) int { return cmp.Compare(len(a.members), len(b.members)) })
	b := balancer{load: make([]int, len(g.Members)), held: map[*pool][][]Partition{}}
	free := map[Partition]bool{}
	for _, p := range pools {
		b.held[p] = make([][]Partition, len(p.members))
		for _, t := range p.topics {
			for i := range t.Partitions {
				free[Partition{t.ID, i}] = true
			}
		}
	}
	for i, m := range g.Members {
		// Members give up their last partitions first. This order spreads those over the topics.
		previous := slices.Clone(m.Previous)
		slices.SortStableFunc(previous, func(x, y Partition) int { return cmp.Compare(x.Index, y.Index) })
		for _, x := range previous {
			if !free[x] {
				continue
			}
			p := poolOf[x.Topic]
			if at, subscribed := slices.BinarySearch(p.members, i); subscribed {
				b.give(p, at, x)
				delete(free, x)
			}
		}
	}
	for _, p := range pools {
		b.place(p, free)
	}
	for pass, moved := 0, true; moved && pass < passesMax; pass++ {
		moved = false
		for _, p := range pools {
			moved = b.level(p) || moved
		}
	}
	result := make([][]Partition, len(g.Members))
	for _, p := range pools {
		for at, i := range p.members {
			result[i] = append(result[i], b.held[p][at]...)
		}
	}
	// With several pools, a member that takes one more partition could upset the balance of another pool.
	return sorted(g.localized(result, pools, g.separately, len(pools) == 1))
}

// balancer is an assignment in progress.
type balancer struct {
	load []int                   // partitions of each member
	held map[*pool][][]Partition // by the member's position in the pool
}

func (b *balancer) give(p *pool, at int, x Partition) {
	b.held[p][at] = append(b.held[p][at], x)
	b.load[p.members[at]]++
}

// place gives each free partition of p to the member that has the fewest.
func (b *balancer) place(p *pool, free map[Partition]bool) {
	lightest := b.queue(p, 1)
	for _, t := range p.topics {
		for i := range t.Partitions {
			if x := (Partition{t.ID, i}); free[x] {
				b.give(p, lightest[0].at, x)
				lightest.advance()
			}
		}
	}
}

// level moves partitions of p from the heaviest members to the lightest, and reports whether it moved any. Within one
// call no member both gives and receives, so neither queue needs the other's updates.
func (b *balancer) level(p *pool) (moved bool) {
	lightest, heaviest := b.queue(p, 1), b.queue(p, -1)
	// The keys of heaviest are negated loads, so the loop runs while the two loads differ by at least two.
	for len(heaviest) > 0 && -heaviest[0].key-lightest[0].key >= 2 {
		from := heaviest[0].at
		held := b.held[p][from]
		if len(held) == 0 {
			heaviest.pop()
			continue
		}
		b.held[p][from] = held[:len(held)-1]
		b.load[p.members[from]]--
		b.give(p, lightest[0].at, held[len(held)-1])
		lightest.advance()
		heaviest.advance()
		moved = true
	}
	return moved
}

// queue is a min-heap of a pool's members.
type queue []entry

// entry is a member in a queue. key is its load or the negated load, and at is its position in the pool.
type entry struct{ key, at int }

func compareEntries(a, b entry) int {
	return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.at, b.at))
}

// queue orders the members of p by their load times sign.
func (b *balancer) queue(p *pool, sign int) queue {
	q := make(queue, len(p.members))
	for at, i := range p.members {
		q[at] = entry{sign * b.load[i], at}
	}
	slices.SortFunc(q, compareEntries)
	return q
}

// advance increments the smallest key.
func (q queue) advance() {
	q[0].key++
	q.siftDown()
}

func (q *queue) pop() {
	last := len(*q) - 1
	(*q)[0] = (*q)[last]
	*q = (*q)[:last]
	q.siftDown()
}

func (q queue) siftDown() {
	for i, child := 0, 1; child < len(q); i, child = child, 2*child+1 {
		if child+1 < len(q) && compareEntries(q[child+1], q[child]) < 0 {
			child++
		}
		if compareEntries(q[i], q[child]) < 0 {
			return
		}
		q[i], q[child] = q[child], q[i]
	}
}
