package consumer

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/queueing/queuedef"
	"github.com/weirmq/weir/host"
)

// turnTimeout is how long a partition keeps its turn at a credit that it shares, while others wait.
const turnTimeout = 50 * time.Millisecond

// Credit is what a Consumer can take now.
type Credit struct {
	Messages int
	// Weight is for how many consumers it stands; 0 is one.
	Weight int
	// Shared means that other consumers of the channel draw on the same credit.
	Shared bool
	// RetryAfter, unless 0, is when to ask a consumer without credit again. Otherwise it calls Subscription.Wake.
	RetryAfter time.Duration
}

// member is a subscription's place in the feed of one partition.
type member struct {
	sub  *Subscription
	feed *feed
	rank queue.Rank // only Active changes, under feed.mu

	waitsIn *roundRobin // guarded by the channel's mutex
	// Guarded by feed.mu.
	isReady, left bool
}

// roundRobin lets members that draw on the same credit take turns, because otherwise the partition with the nearest
// leader would always get all of it. Only the first member may use the credit. It leaves after its sync, or after
// turnTimeout if others wait, so a silent leader cannot hold up the other partitions. The tasks of the members' feeds
// use it under the channel's mutex.
type roundRobin struct {
	members []*member
	since   host.Time // when another first waited for the first; 0 if none has
}

func (m *member) wake() {
	m.feed.do(func() { m.feed.markReady(m) })
}

// credit returns none while it is the turn of another member. Only the task of its feed calls it.
func (m *member) credit(now host.Time) Credit {
	credit := m.sub.consumer.Credit()
	ch := m.sub.ch
	ch.mu.Lock()
	defer ch.mu.Unlock()
	var ring *roundRobin
	switch {
	case len(m.sub.members) == 0 || m.sub.err != nil:
		return Credit{}
	case m.feed.foundEmpty: // it competes for nothing, and idle members would pass the turn round for ever
	case credit.Shared:
		ring = &ch.shared
	case len(m.sub.members) > 1:
		ring = &m.sub.own
	}
	if m.waitsIn != ring {
		m.endTurnLocked()
		m.waitsIn = ring
		if ring != nil {
			ring.members = append(ring.members, m)
		}
	}
	if ring == nil || credit.Messages == 0 || ring.members[0] == m {
		return credit
	}
	ring.since = cmp.Or(ring.since, now)
	if now.Sub(ring.since) >= turnTimeout {
		ring.members[0].endTurnLocked()
	}
	return Credit{RetryAfter: turnTimeout}
}

func (m *member) endTurn() {
	m.sub.ch.mu.Lock()
	defer m.sub.ch.mu.Unlock()
	m.endTurnLocked()
}

func (m *member) endTurnLocked() {
	ring := m.waitsIn
	if ring == nil {
		return
	}
	i := slices.Index(ring.members, m)
	m.waitsIn = nil
	ring.members = slices.Delete(ring.members, i, i+1)
	if i == 0 {
		ring.since = 0
		if len(ring.members) > 0 {
			ring.members[0].wake()
		}
	}
}

// grant is the credit of a member in one sync.
type grant struct {
	member   *member
	credit   int
	weight   int // see Credit
	assigned []queuedef.Delivery
}

// assignRoundRobin gives each grant one delivery at a time, and returns the index of the grant whose turn is next. The
// grants have credit for all.
func assignRoundRobin(grants []grant, deliveries []queuedef.Delivery) (next int) {
	if len(grants) == 1 {
		grants[0].assigned = deliveries
		return 0
	}
	for ; len(deliveries) > 0; next = (next + 1) % len(grants) {
		if g := &grants[next]; len(g.assigned) < g.credit {
			g.assigned = append(g.assigned, deliveries[0])
			deliveries = deliveries[1:]
		}
	}
	return next
}
