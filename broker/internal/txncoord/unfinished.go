package txncoord

import (
	"fmt"
	"maps"
	"slices"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/internal/txncoord/txn"
)

// Unfinished counts the transactions that are ongoing or still have markers to write, and returns the oldest one's age.
func (c *Coordinator) Unfinished() (count int, oldest time.Duration) {
	now := c.h.Wall()
	for _, p := range c.router.Open() {
		_ = p.Do(func() { // a stopped partition's transactions belong to its successor
			for _, durable := range p.durable.Entries() {
				e := p.shown(durable)
				if e.Status != txn.Ongoing && !e.Status.Decided() {
					continue
				}
				count++
				if e.StartMs >= 0 {
					oldest = max(oldest, now.Sub(time.UnixMilli(e.StartMs)))
				}
			}
		})
	}
	return count, oldest
}

// shown returns a durable entry as operators see it. The log does not always say whether the markers of a decision are
// written, and a transaction whose markers are outstanding holds back the next one. The mutex is held.
func (p *logPart) shown(e *txn.Entry) *txn.Entry {
	switch isDelivering := p.deliveries[e.ID] != nil; {
	case isDelivering && e.Status == txn.Ongoing:
		return e.Earlier
	case !isDelivering && e.Status.Decided():
		return new(e.Completed())
	}
	return e
}

// stuckAfter is longer than a failover, during which markers wait for a leader.
const stuckAfter = 30 * time.Second

// Stuck is the transactions that cannot end.
type Stuck struct {
	Count   int
	Example string // what one of them waits for
}

func (s *Stuck) addf(format string, args ...any) {
	if s.Count == 0 {
		s.Example = fmt.Sprintf(format, args...)
	}
	s.Count++
}

// Stuck returns the transactions for whose markers this broker's coordinators or partitions have waited too long.
func (c *Coordinator) Stuck() (stuck Stuck) {
	if swept := c.orphans.stuck.Load(); swept != nil {
		stuck = *swept
	}
	for _, p := range c.router.Open() {
		var late []*delivery
		_ = p.Do(func() {
			for _, id := range slices.Sorted(maps.Keys(p.deliveries)) {
				if d := p.deliveries[id]; c.h.Now().Sub(d.began) >= stuckAfter {
					late = append(late, d)
				}
			}
		})
		for _, d := range late {
			target := "a partition"
			if failed := d.failed.Load(); failed != nil {
				target = c.describe(*failed)
			}
			stuck.addf("transactional id %.100q cannot write its marker to %s", d.id, target)
		}
	}
	return stuck
}

// describe names a partition in a message.
func (c *Coordinator) describe(x txn.Partition) string {
	topic := uuid.UUID(x.Topic).String()
	if t := c.Topics.ByID(x.Topic); t != nil {
		topic = t.Name
	}
	return fmt.Sprintf("%s-%d", topic, x.Index)
}
