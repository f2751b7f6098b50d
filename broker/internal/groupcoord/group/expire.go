package group

import (
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/stamp"
)

// ExpiryInterval is how often Expire should be called: Kafka's offsets.retention.check.interval.ms.
const ExpiryInterval = 10 * time.Minute

// Expire drops the offsets that are past their retention and that no member subscribes to, and empty groups that have
// no offsets left. A group without offsets is spared for ExpiryInterval, so that its members can restart.
func (c *Coordinator) Expire(now Now, out []Effect) []Effect {
	horizon := now.Wall - c.cfg.Retention.Milliseconds()
	emptyHorizon := horizon
	if now.Time.Sub(c.began) >= 2*ExpiryInterval { // members may take a while to return after an outage
		emptyHorizon = max(horizon, now.Wall-ExpiryInterval.Milliseconds())
	}
	clock := c.clock.Read(now.Wall, now.Time.Sub(0).Milliseconds())
	for _, id := range c.store.Groups() {
		s, g := c.store.groups[id], c.groups[id]
		if g != nil && !isSettled(g) || s.isShare() {
			continue
		}
		emptySince := int64(0)
		if g == nil && s.membership != nil {
			emptySince = s.membership.Since
		} else if g == nil && s.consumers != nil {
			emptySince = s.consumers.since
		} else if g == nil && s.streams != nil {
			emptySince = s.streams.Updated()
		}
		emptySince = s.emptied.Correct(clock, emptySince)
		old := s.parts(func(p Part) bool {
			o := c.correctedCommit(clock, s, p)
			due := hasExpiry(o) && o.Expires <= now.Wall || !hasExpiry(o) && max(o.Committed, emptySince) <= horizon
			return due && len(s.pending[p]) == 0
		})
		if g != nil && len(old) > 0 {
			subscribed, pending := subscriptionOf(g), c.pendingOffsets(id)
			old = slices.DeleteFunc(old, func(p Part) bool { return subscribed(p.Topic) || pending(p) })
		}
		if len(old) > 0 {
			probe.Hit(probe.GroupExpired)
		}
		switch {
		case g == nil && len(old) == s.offsets.count() && len(s.pending) == 0 && emptySince <= emptyHorizon:
			out = c.Step(now, id, expired{}, out)
		case len(old) > 0:
			out = c.Step(now, id, expired{old}, out)
		}
	}
	return out
}

// correctedCommit is lastCommit without the error of a wall clock that was ahead.
func (c *Coordinator) correctedCommit(now stamp.Now, g *stored, p Part) Offset {
	o := c.lastCommit(g, p)
	if _, found := g.offsets.get(p); !found { // only a transaction has one
		return o
	}
	ahead := o.Committed - now.Correct(o.Committed, &g.offsets.entry(p).seen)
	o.Committed -= ahead
	if hasExpiry(o) {
		o.Expires = max(o.Expires-ahead, 1) // 0 would be no expiry time
	}
	return o
}

// DropTopic forgets what all groups committed for the partitions of a topic that was deleted, and what was committed
// for its name alone.
func (c *Coordinator) DropTopic(now Now, name string, topic [16]byte, out []Effect) []Effect {
	return c.DropTopics(now, map[string][16]byte{name: topic}, out)
}

// DropTopics is DropTopic for the topics with these names and ids.
func (c *Coordinator) DropTopics(now Now, topics map[string][16]byte, out []Effect) []Effect {
	found := c.store.offsetsOf(topics)
	for _, id := range slices.Sorted(maps.Keys(found)) {
		parts := found[id]
		slices.SortFunc(parts, compareParts)
		out = c.Step(now, id, expired{slices.Compact(parts)}, out)
	}
	return out
}

// expired drops offsets, or the whole group if it names none. Nobody waits for it.
type expired struct{ parts []Part }

func (expired) event() {}

func (g *machine) onExpired(e expired) {
	switch {
	case g.state == Dead:
	case len(e.parts) > 0:
		dropOffsets(g, e.parts, nil, nil)
	case g.state == Empty:
		g.die(nil, nil)
	}
}
