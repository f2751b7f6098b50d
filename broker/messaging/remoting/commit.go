package remoting

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/broker/messaging/remoting/roster"
	"github.com/weirmq/weir/internal/host"
)

// listAttemptsMax bounds the attempts at a write that fails because another broker or connection has just changed the
// stored list of failed retries (see retry_list.go).
const listAttemptsMax = 4

// commitAgeMax is how long after its arrival a commit may lower an offset. Clients commit this often, so an older one
// may have been replaced through another connection. A commit gets that old during a failover.
const commitAgeMax = 5 * time.Second

var (
	errListContended = refuse(wire.SystemBusy, "other consumers keep changing the group's failed retries; try again")
	errOvertaken     = refuse(wire.SystemError,
		"the commit is late and the group has a higher offset; repeat it to move back")
)

// commits are the offsets that one connection has received for one group and that are stored in one write. The reading
// task adds to them under conn.mu, so a later offset for a queue replaces an earlier one. The first call that then gets
// consumer.committing takes and writes them all, and the other calls share its outcome. Calls run concurrently, so
// separate writes could otherwise store an older offset last.
type commits struct {
	offsets  map[forward.Partition]int64
	arrivals map[forward.Partition]host.Time // of the latest commit that was no pull

	// consumer.committing guards these:
	held      map[forward.Partition]int64 // the lower offsets that were stored instead, because of pending retries
	overtaken map[forward.Partition]bool  // see roster.Unstored
	err       error
}

// prepareCommit adds the request's offset to the consumer's unwritten commits. It runs in the reading task, so that a
// later offset replaces an earlier one.
func (k *call) prepareCommit() error {
	offset := k.number("commitOffset")
	if err := cmp.Or(k.badField, k.openQueue()); err != nil {
		return err
	}
	if err := k.refuseMix(); err != nil {
		return err
	}
	k.c.mu.Lock()
	defer k.c.mu.Unlock()
	g := k.queue.group
	if g.commits == nil {
		g.commits = &commits{
			offsets: map[forward.Partition]int64{}, arrivals: map[forward.Partition]host.Time{},
			held: map[forward.Partition]int64{}, overtaken: map[forward.Partition]bool{},
		}
	}
	// Beside an explicit commit that is not written yet, a pull's offset would share its right to lower the stored one.
	if _, explicit := g.commits.arrivals[k.queue.partition]; explicit && k.op.polls {
		offset = max(offset, g.commits.offsets[k.queue.partition])
	}
	g.commits.offsets[k.queue.partition] = offset
	// The offset of a pull waits here after the pull's response. If it could lower the stored one, it would undo a
	// commit that another consumer has made meanwhile.
	if !k.op.polls {
		g.commits.arrivals[k.queue.partition] = k.c.h.Now()
	}
	k.commits = g.commits
	return nil
}

func (k *call) commit() error {
	k.repeatRetries()
	if err := k.c.store(k.sc, k.queue.group); err != nil {
		return err
	}
	// Create the retry topic, from which RefuseGRPCGroup learns that the group has committed. A pull consumer has no other
	// use for the topic, so an error is left to the next commit.
	_, _ = k.groupTopic(retryPrefix + k.request.Fields.Get("consumerGroup"))
	if k.commits.overtaken[k.queue.partition] {
		return errOvertaken
	}
	if offset, held := k.commits.held[k.queue.partition]; held && k.commits.err == nil {
		return refuse(wire.InvalidParameter,
			"the group %s stays at offset %d of queue %d of %s, because the retry of that message "+
				"is not stored yet; a later commit moves on", k.queue.group.name, offset, k.queue.partition.Index, k.queue.topic)
	}
	return k.commits.err
}

// flush stores the connection's unwritten commits for a group, if it has any.
func (c *conn) flush(sc *host.Scope, group string) error {
	c.mu.Lock()
	g := c.groups[group]
	c.mu.Unlock()
	if g == nil {
		return nil
	}
	return c.store(sc, g)
}

// store writes a consumer's unwritten commits, after any write in progress. A nil result means only that each earlier
// commit has its outcome. The error of the write is in commits.err.
func (c *conn) store(sc *host.Scope, g *consumer) error {
	if err := g.committing.Acquire(sc, 1); err != nil {
		return err
	}
	defer g.committing.Release(1)
	c.mu.Lock()
	pending := g.commits
	g.commits = nil
	c.mu.Unlock()
	if pending == nil {
		return nil
	}
	pending.err = c.writeCommits(sc, g, pending)
	return nil
}

// writeCommits stores the offsets. Where the coordinator has failed retries that this broker did not know of, it takes
// them over, and limits the offset anew.
func (c *conn) writeCommits(sc *host.Scope, g *consumer, pending *commits) error {
	names := c.queueNames(g, pending)
	queues := slices.SortedFunc(maps.Keys(names), comparePartitions)
	isRecent := func(p forward.Partition) bool {
		arrival, mayLower := pending.arrivals[p]
		return mayLower && c.h.Now().Sub(arrival) < commitAgeMax
	}
	for range listAttemptsMax {
		var offsets []roster.Position
		var changes []roster.RetryChange
		for _, p := range queues {
			// Read the list before the limit. If another task adopts a retry in between, the limit respects that retry, and the
			// write meets a conflict and is repeated.
			if change, _ := c.listChange(names[p], p); change.From != "" || change.To != "" {
				changes = append(changes, change)
			}
			offsets = append(offsets, roster.Position{Queue: p, Offset: c.limitCommit(names[p], p, pending)})
		}
		unstored, err := c.s.Roster.Commit(sc, g.name, offsets, changes, isRecent)
		if err != nil {
			return err
		}
		for _, change := range changes {
			if !unstored.Has(change.Queue) {
				c.s.retries.listWritten(names[change.Queue], change.To, c.h.Now())
			}
		}
		for _, p := range unstored.Overtaken {
			pending.overtaken[p.Queue] = true
		}
		queues = nil
		for _, stored := range unstored.Conflicts {
			c.takeOver(names[stored.Queue], stored)
			if stored.Reset { // as in RocketMQ, the commit succeeds without effect
				c.hintReset(g, stored.Queue)
			} else {
				queues = append(queues, stored.Queue)
			}
		}
		if len(queues) == 0 {
			return nil
		}
	}
	return errListContended
}

func (c *conn) queueNames(g *consumer, pending *commits) map[forward.Partition]queueName {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := make(map[forward.Partition]queueName, len(pending.offsets))
	for _, p := range slices.SortedFunc(maps.Keys(pending.offsets), comparePartitions) {
		names[p] = g.queues[p].name()
	}
	return names
}

// limitCommit returns the offset to store, which passes no pending retry.
func (c *conn) limitCommit(q queueName, p forward.Partition, pending *commits) int64 {
	offset := c.s.retries.limit(q, pending.offsets[p], c.h.Now())
	if offset < pending.offsets[p] {
		pending.held[p] = offset
	} else {
		delete(pending.held, p)
	}
	return offset
}

// listChange is pendingRetries.listChange for the partition p of the queue.
func (c *conn) listChange(q queueName, p forward.Partition) (change roster.RetryChange, isStored bool) {
	change, isStored = c.s.retries.listChange(q, c.h.Now())
	change.Queue = p
	return change, isStored
}

func (c *conn) takeOver(q queueName, stored roster.Progress) {
	c.s.retries.takeOver(q, stored, c.state.share, c.h.Now())
}
