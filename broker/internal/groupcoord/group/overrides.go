package group

import (
	"cmp"
	"time"
)

// Overrides are one group's own values of the Config fields with the same names. A zero field keeps the default.
type Overrides struct {
	ConsumerSession, ConsumerHeartbeat time.Duration
	ShareSession, ShareHeartbeat       time.Duration
}

// Override gives a group that NewCoordinator has loaded its own timeouts, and restarts the sessions of its members.
// Later values come with each heartbeat.
func (c *Coordinator) Override(now Now, id string, o Overrides, out []Effect) []Effect {
	if g := c.groups[id]; g != nil && g.consumer != nil {
		g.now, g.out, g.consumer.overrides = now, out, o
		g.consumer.startTimers()
		out, g.out = g.out, nil
	}
	return out
}

func (cg *consumerGroup) sessionTimeout() time.Duration {
	if cg.share {
		return cmp.Or(cg.overrides.ShareSession, cg.g.cfg.ShareSession)
	}
	return cmp.Or(cg.overrides.ConsumerSession, cg.g.cfg.ConsumerSession)
}

func (cg *consumerGroup) full() bool {
	limit := cg.g.cfg.MaxConsumerMembers
	if cg.share {
		limit = cg.g.cfg.MaxShareMembers
	}
	return len(cg.members) >= cmp.Or(limit, cg.g.cfg.MaxMembers)
}

func (cg *consumerGroup) heartbeatInterval() time.Duration {
	if cg.share {
		return cmp.Or(cg.overrides.ShareHeartbeat, cg.g.cfg.ShareHeartbeat)
	}
	interval := cmp.Or(cg.overrides.ConsumerHeartbeat, cg.g.cfg.ConsumerHeartbeat)
	if cg.matching {
		return min(interval, matchingInterval)
	}
	return interval
}
