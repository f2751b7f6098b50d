package replica

import (
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/stamp"
)

// cleanupClock is the stamp.Clock of a broker's partitions. The retention task reads it in every pass, so it is exact
// also for a partition that is seldom visited. Any task may use it, under any lock.
type cleanupClock struct {
	h   host.Host
	lag atomic.Int64 // of stamp.Now.Elapsed behind the monotonic clock, at the latest reading

	mu    host.Mutex
	clock stamp.Clock
}

func (c *cleanupClock) init(h host.Host) {
	c.h = h
	c.mu.Init(h)
	c.read()
}

func (c *cleanupClock) steady() int64 { return c.h.Now().Sub(0).Milliseconds() }

func (c *cleanupClock) read() stamp.Now {
	c.mu.Lock()
	defer c.mu.Unlock()
	steady := c.steady()
	now := c.clock.Read(c.h.Wall().UnixMilli(), steady)
	c.lag.Store(steady - now.Elapsed)
	return now
}

// elapsedAtMost bounds the Elapsed that read would return. It takes no lock, so an append can afford it.
func (c *cleanupClock) elapsedAtMost() int64 { return c.steady() - c.lag.Load() }
