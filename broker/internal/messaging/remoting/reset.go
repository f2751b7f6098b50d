package remoting

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/messaging/remoting/roster"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
)

// An administrator may reset a group whose consumers are running (rule 83):
//
//  1. The coordinator stores the new offset with a mark. It stores no commit of a marked queue.
//  2. A connection learns that its queue may be marked: from the broker that served the reset, or failing that from the
//     next commit or query of the offset.
//  3. It answers pulls with codeOffsetMoved, which makes the client drop the messages that it holds.
//  4. When the client pulls from the new offset, the coordinator removes the mark.

// resetState is what a connection knows about the resets of one queue. conn.mu guards it.
type resetState struct {
	// A pull asks the coordinator while hints exceeds checked. They are counts, so that a hint which arrives during that
	// request is not lost.
	hints, checked int
	told           bool // the client has been given offset, as that of a reset
	offset         int64
}

// hint notes that the queue may be marked.
func (r *resetState) hint() { r.hints++ }

// tell notes that the client is given the offset of a marked queue.
func (r *resetState) tell(offset int64) {
	r.hint()
	r.told = true
	r.offset = offset
}

// followReset returns the offset to which a reset sends a pull from the given offset, or -1 if the pull may go on.
func (k *call) followReset(from int64) (int64, error) {
	c, q := k.c, k.queue
	for {
		c.mu.Lock()
		state := q.reset
		c.mu.Unlock()
		if state.hints == state.checked {
			return -1, nil
		}
		// The commits of the old position must meet the mark, so they go first.
		stored, err := k.storedProgress()
		if err != nil {
			return 0, err
		}
		// A client that is at the right offset by chance moves too, because it may hold messages that it should skip.
		follows := state.told && state.offset == stored.Offset && from == stored.Offset
		if stored.Reset && !follows {
			c.tellReset(q, stored.Offset)
			return stored.Offset, nil
		}
		if stored.Reset {
			resumed, err := k.s.Roster.Resume(k.sc, q.group.name, stored.Position)
			if err != nil {
				return 0, err
			}
			if !resumed {
				continue
			}
		}
		c.mu.Lock()
		q.reset.checked = state.hints
		q.reset.told = false
		c.mu.Unlock()
	}
}

func (c *conn) tellReset(q *groupQueue, offset int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	q.reset.tell(offset)
}

// hintReset makes the next pull of a queue ask the coordinator.
func (c *conn) hintReset(g *consumer, p forward.Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	g.queues[p].reset.hint()
}

// noteReset tells the consumer that queues of a topic were reset. It drops their unwritten commits, which could
// otherwise be stored after another consumer has removed the mark. conn.mu is held.
func (g *consumer) noteReset(queues []queueProgress) {
	for _, p := range queues {
		q := g.queues[p.queue()]
		if q == nil {
			continue
		}
		q.reset.hint()
		q.position = p.Offset
		if g.commits != nil {
			delete(g.commits.offsets, q.partition)
		}
	}
}

// resetOffsets serves resetOffsetByTime and skipAccumulatedMessage.
func (k *call) resetOffsets() error {
	name, topic := k.request.Fields.Get("group"), k.request.Fields.Get("topic")
	group, err := k.group(name)
	if err := cmp.Or(err, k.authorize(topic, acl.Read)); err != nil {
		return err
	}
	t, err := k.find(topic)
	if err != nil {
		return err
	}
	if err := refuseQueue(t); err != nil {
		return err
	}
	g, err := k.progressOf(group)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(g.Consumers, func(c profile) bool { return c.Broadcasts }):
		return refuse(codeInvalid, "the group %s has broadcast consumers, which keep their offsets in their own files", name)
	case len(g.committed) == 0 && len(g.Consumers) == 0 && k.live(retryPrefix+name) == nil:
		return refuse(codeNoGroup, "the group %s does not exist; mqadmin updateSubGroup creates it", name)
	}
	targets, err := k.resetTargets(t)
	if err != nil {
		return err
	}
	moves, rows, err := k.planReset(g, t, targets)
	if err != nil {
		return err
	}
	if g.isOnlyGRPC() { // it may have yet to read this topic, and its clients would not look at remoting offsets
		if err := k.s.QueueGroups.Create(k.sc, queuedef.Queue{Name: t.Name, Group: group, Consumer: true}, 0); err != nil {
			return err
		}
	}
	if err := k.storeReset(group, t, moves); err != nil {
		return err
	}
	return respondWithQueues(k, rows, nil)
}

// planReset returns the targets to store, and the offsets that the group then has. Only a forced reset skips messages.
func (k *call) planReset(
	g *groupProgress, t *replica.Topic, targets []roster.Position,
) (moves []roster.Position, rows []queueRow[int64], err error) {
	// A request with an offset of its own has isForce false, although it means that offset.
	onlyBack := !isTrue(k.request.Fields.Get("isForce")) && k.optional("offset", -1) < 0
	for _, to := range targets {
		current, exists := g.committed[to.Queue]
		if onlyBack && !exists {
			current, err = k.s.initialOffset(k.sc, to.Queue)
			if err != nil {
				return nil, nil, err
			}
		}
		if onlyBack && current >= 0 && to.Offset > current {
			to.Offset = current
		} else {
			moves = append(moves, to)
		}
		rows = append(rows, queueRow[int64]{k.queueOf(t, to.Queue.Index), to.Offset})
	}
	return moves, rows, nil
}

// resetTargets returns the offsets that a reset asks for, in one queue or in all.
func (k *call) resetTargets(t *replica.Topic) ([]roster.Position, error) {
	id := k.optional("queueId", -1)
	offset := k.optional("offset", -1)
	at := k.optional("timestamp", math.MinInt64)
	switch {
	case k.badField != nil:
		return nil, k.badField
	case offset != -1:
		return k.exactTarget(t, id, offset)
	case at < replica.Latest: // which is -1, as in RocketMQ
		return nil, refuse(codeInvalid, "the field timestamp must be a time in milliseconds, or -1 for the end")
	}
	if _, err := k.partition(t, max(id, 0)); err != nil {
		return nil, err
	}
	var targets []roster.Position
	for i := range int32(len(t.Partitions)) {
		if id < 0 || id == int64(i) {
			targets = append(targets, roster.Position{Queue: forward.Partition{Topic: t.ID, Index: i}})
		}
	}
	if err := k.holdRows(len(targets)); err != nil {
		return nil, err
	}
	return targets, k.each(len(targets), func(sc *host.Scope, i int) (err error) {
		targets[i].Offset, err = k.s.search(sc, targets[i].Queue, at)
		return err
	})
}

func (k *call) exactTarget(t *replica.Topic, id, offset int64) ([]roster.Position, error) {
	p, err := k.partition(t, id)
	if err != nil {
		return nil, err
	}
	start, end, err := k.s.Forwarder.Offsets(k.sc, p)
	if err == nil && (offset < start || offset > end) {
		err = refuse(codeInvalid, "the offset is %d, but queue %d has the offsets %d to %d", offset, id, start, end)
	}
	return []roster.Position{{Queue: p, Offset: offset}}, err
}

// storeReset moves the group's gRPC clients if they read the topic, and otherwise its remoting clients.
func (k *call) storeReset(group string, t *replica.Topic, moves []roster.Position) error {
	isGRPC, err := k.s.QueueGroups.HasConsumers(k.sc, group, t.Name, 0)
	if err != nil {
		return err
	}
	if isGRPC {
		return k.each(len(moves), func(sc *host.Scope, i int) error {
			to := moves[i]
			err := k.s.QueueGroups.Reset(sc, group, t.Name, to.Queue.Index, to.Offset)
			k.client.LogChange(access.OffsetReset(group, t.Name, to.Queue.Index, to.Offset), err)
			return err
		})
	}
	err = k.s.Roster.Reset(k.sc, group, moves)
	news := question{Kind: tellReset, Group: group}
	for _, to := range moves {
		k.client.LogChange(access.OffsetReset(group, t.Name, to.Queue.Index, to.Offset), err)
		news.Queues = append(news.Queues, queueProgress{Topic: t.ID, Partition: to.Queue.Index, Offset: to.Offset})
	}
	if err == nil {
		_, _ = k.survey(news) // a broker that misses it learns of the reset from its next commit
	}
	return err
}
