package cluster

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// stallShown is how long a health report shows a stall. A queue that is still stalled reports it again well within that
// time.
const stallShown = 30 * time.Second

// stalls remembers the latest reason why a queue keeps messages back, for health reports. Any task replaces it without
// a lock. It also limits the log to one such warning in stallShown.
type stalls struct {
	latest atomic.Pointer[stall]
}

type stall struct {
	text     string
	at       host.Time
	loggedAt host.Time
}

// NoteStall tells operators why a queue keeps messages back. It may be called under any lock.
func (c *Client) NoteStall(name, why string) {
	c.Counters.Stalls.Add(1)
	now := c.Now()
	next := &stall{text: fmt.Sprintf("the queue %.260q %s", name, why), at: now, loggedAt: now}
	if last := c.stalls.latest.Load(); last != nil && now.Sub(last.loggedAt) < stallShown {
		next.loggedAt = last.loggedAt
	} else {
		c.Host.Log().Warn("a queue keeps messages back", "reason", next.text)
	}
	c.stalls.latest.Store(next)
}

// Stall describes the latest stall on this broker, or returns "".
func (c *Client) Stall() string {
	if last := c.stalls.latest.Load(); last != nil && c.Now().Sub(last.at) < stallShown {
		return last.text
	}
	return ""
}
