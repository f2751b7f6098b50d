package consumer

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// turnTimeout is how long a partition keeps its turn at a credit that it shares, while others wait.
const turnTimeout = 50 * time.Millisecond

// Credit is what a Consumer can take now.
type Credit struct {
	Messages int
	// Weight is the number of consumers that this one stands for when brokers share messages. 0 counts as 1.
	Weight int
	// Shared means that other consumers of the channel draw on the same credit.
	Shared bool
	// RetryAfter, unless 0, is how soon to ask a consumer without credit again. With 0, the consumer must call
	// Subscription.Wake when it has credit.
	RetryAfter time.Duration
}

// member is a subscription's place in the feed of one partition.
type member struct {
	sub  *Subscription
	feed *feed
	rank queue.Rank // only Active changes, under feed.mu

	waitsIn *roundRobin // guarded by the channel's mutex
	// Guarded by feed.mu.
	isReady, left bool // it is in feed.ready; it has left the feed
}

// roundRobin lets members that draw on the same credit take turns, because otherwise the partition with the nearest
// leader would always get all of it. Only the first member may use the credit. It leaves after its sync, or after
// turnTimeout if others wait, so a silent leader cannot hold up the other partitions. The tasks of the members' feeds
// use it under the channel's mutex.
type roundRobin struct {
	members []*member
	since   host.Time // since when another member has been waiting for the first one; 0 if none has
}

func (m *member) wake() {
	m.feed.do(func() { m.feed.markReady(m) })
}

// credit asks the member's consumer for its credit. If other members draw on the same credit, it enters their round
// robin, and returns no credit until it is this member's turn. Only the task of the member's feed calls it.
func (m *member) credit(now host.Time) Credit {
	credit := m.sub.consumer.Credit()
	ch := m.sub.ch
	ch.mu.Lock()
	defer ch.mu.Unlock()
	var ring *roundRobin
	switch {
	case len(m.sub.members) == 0 || m.sub.err != nil:
		return Credit{}
	// A member of an empty partition needs no turn. Otherwise idle members would pass the turn round for ever.
	case m.feed.foundEmpty:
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
// grants together must have credit for all deliveries.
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
