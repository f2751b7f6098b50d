package leader

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
)

const (
	// surveyTimeout is how long one count may spend on a survey, which reads the messages that no receive has reached. The
	// next count continues where it stopped.
	surveyTimeout = time.Second
	// surveySlice is how long a survey may keep receives waiting at a time.
	surveySlice = 50 * time.Millisecond
)

func (c *leaderCall) stats(sc *host.Scope, findDelayed bool) (reply queuerpc.StatsReply, _ error) {
	_, end, err := c.first.Bounds()
	if err == nil && end > 0 { // even an empty log may have messages in the delay topic
		reply.Stats, err = c.count(sc, c.partitionQueueOf(c.first), end, findDelayed)
	}
	if err == nil && !c.cluster.Storage.CanServeReads() {
		err = replica.ErrNotLeader
	}
	return reply, err
}

// count first drops the expired messages at the head of the queue, and then counts the rest. With findDelayed it also
// reads the backlog to tell delayed messages from visible ones.
func (c *leaderCall) count(
	sc *host.Scope, pq *partitionQueue, end int64, findDelayed bool,
) (stats queuedef.Stats, _ error) {
	s := c.leader.tidySearch(c.policy())
	if err := pq.scan(sc, s); err != nil && !errors.Is(err, errSlow) {
		return stats, err
	}
	mayDelay := findDelayed && s.settings.Declared() && s.attributes.Delays
	if mayDelay && !s.FIFO {
		pq.survey(sc, s.policy)
	}
	var next int64
	if err := pq.locked(func() error {
		err := pq.awaitServing(sc, s.until)
		if err == nil {
			now := pq.wall()
			stats.Visible, stats.InFlight, stats.Delayed = pq.state.Count()
			stats.Delayed += pq.state.CountSpilled(now) + pq.state.Parked()
			next = min(pq.state.Next, end)
		}
		return err
	}); err != nil {
		return stats, err
	}
	// The state knows nothing of the offsets from next on. They count as visible, except for the gaps in the log.
	stats.Visible += end - next
	for _, g := range c.cluster.Topics.Gaps(c.t.ID, c.first.Index) {
		stats.Visible -= max(0, min(g.To, end)-max(g.From, next))
	}
	// All messages of a FIFO queue have the same delay, so the delayed ones are those that arrived within that time.
	if mayDelay && s.FIFO && s.settings.Delay > 0 {
		delayed := min(c.countSince(sc, c.cluster.Wall()-s.settings.Delay, end), stats.Visible)
		stats.Visible -= delayed
		stats.Delayed += delayed
	}
	return stats, nil
}

// survey finds the delayed messages that no receive has reached.
func (pq *partitionQueue) survey(sc *host.Scope, p *policy) {
	for until := pq.cluster.Now().Add(surveyTimeout); pq.cluster.Now() < until && sc.Err() == nil; {
		s := &search{policy: p, mode: queue.Survey, until: pq.cluster.Now().Add(surveySlice)}
		err := pq.scan(sc, s)
		if !pq.awaitMoves(sc, until) && !errors.Is(err, errSlow) && s.moves == 0 {
			return
		}
	}
}

// countSince returns how many records below end were appended from a time on, or 0 if that is unknown.
func (c *leaderCall) countSince(sc *host.Scope, since, end int64) int64 {
	queries := []replica.OffsetQuery{{Topic: c.t, Partition: c.first.Index, LeaderEpoch: c.first.Epoch, Target: since}}
	if c.cluster.Partitions.FindOffsets(sc, c.cluster.Now(), queries) != nil || queries[0].Err != nil ||
		queries[0].Found.Offset < 0 {
		return 0
	}
	return max(0, end-queries[0].Found.Offset)
}

// countRemovals adds what the dispatcher has finished to the broker's counters. pq.mu is held.
func (pq *partitionQueue) countRemovals() {
	removed := pq.state.Removed
	c := pq.cluster.Counters
	if removed == (queue.Removals{}) {
		return
	}
	pq.state.Removed = queue.Removals{}
	c.Accepted.Add(removed.Accepted)
	c.Expired.Add(removed.Expired)
	c.Rejected.Add(removed.Rejected)
	c.Exhausted.Add(removed.Exhausted)
	c.Purged.Add(removed.Purged)
	c.Overflowed.Add(removed.Overflowed)
	c.Trimmed.Add(removed.Trimmed)
}
