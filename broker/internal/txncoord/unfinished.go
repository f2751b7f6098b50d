package txncoord

import (
	"time"

	"github.com/weirmq/weir/broker/internal/txn"
)

// Unfinished counts the transactions that are ongoing or still have markers to write, and returns the oldest one's age.
func (c *Coordinator) Unfinished() (count int, oldest time.Duration) {
	now := c.h.Wall()
	for _, p := range c.router.Open() {
		_ = p.Do(func() { // a stopped partition's transactions belong to its successor
			for _, e := range p.durable.Entries() {
				if e.Status != txn.Ongoing && !e.Status.Decided() {
					continue
				}
				if count++; e.StartMs >= 0 {
					oldest = max(oldest, now.Sub(time.UnixMilli(e.StartMs)))
				}
			}
		})
	}
	return count, oldest
}
