package remoting

import (
	"github.com/weirmq/weir/broker/internal/forward"
)

// An administrator may reset a group whose consumers are running (rule 83):
//
//  1. The coordinator stores the new offset with a mark. It stores no commit of a marked queue.
//  2. A connection learns that its queue may be marked: from the broker that served the reset, or failing that from the
//     next commit or query of the offset.
//  3. It answers pulls with wire.PullOffsetMoved, which makes the client drop the messages that it holds.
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
