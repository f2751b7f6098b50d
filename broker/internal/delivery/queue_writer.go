package delivery

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
)

// reorderWait is how long the owner keeps a write that has overtaken the one before.
const reorderWait = 250 * time.Millisecond

var errOvertaken = errors.New("the queue's previous write has not arrived")

// QueueWriter is the right to store the changes of one partition of a queue group. The partition's leader gets it from
// Load. It lasts until the next Load, by this leader or a later one, and its writes then fail with ErrQueueFenced. So a
// successful write also proves that no other leader has loaded the queue and begun to lease its messages (rule 77).
//
// One task at a time calls Prepare, which numbers the writes. The functions that it returns may run concurrently, so
// that each waits for only one WAL write. The state's owner appends them in the order of their numbers (see awaitTurn).
type QueueWriter struct {
	q       *Queues
	room    int          // how many changes fit one command
	command queueCommand // the template of its commands, with the latest sequence number
	latest  *atomic.Bool // whether the latest write is stored
	crowded atomic.Bool
}

// Load returns the durable state of a partition that this broker leads. No earlier QueueWriter can change it any more.
// It registers holders in the same write.
func (q *Queues) Load(
	sc *host.Scope, g QueueGroup, p *replica.Partition, holders ...queue.Holder,
) (*QueueWriter, queue.Ledger, error) {
	c := &queueCommand{
		kind: kindQueueLoad, group: g, partition: p.Index, leaderEpoch: p.Epoch, epochs: p.LatestEpochs(QueueEpochsMax),
		extended: len(holders) > 0, summary: &queue.Summary{Holders: holders},
	}
	r, err := q.sendEncoded(sc, callsite.QueueStateLoad, g, func() []byte {
		c.sequence = q.s.loadAttempts.Add(1)
		return c.encode()
	})
	if err != nil {
		return nil, queue.Ledger{}, err
	}
	w := &QueueWriter{
		q: q, room: max(1, (int(q.s.CommandRoom())-len(g.Name))/queueEntryBytesMax),
		command: queueCommand{kind: kindQueueWrite, group: g, partition: p.Index, stateEpoch: r.stateEpoch, extended: true},
	}
	w.crowded.Store(r.crowded)
	return w, r.ledger, nil
}

// StateEpoch is higher than that of every earlier load.
func (w *QueueWriter) StateEpoch() uint64 { return w.command.stateEpoch }

// Crowded reports whether the owner of the state was short of memory at the latest load or write.
func (w *QueueWriter) Crowded() bool { return w.crowded.Load() }

// Prepare numbers a write, and returns the function that makes it durable, after all that were prepared before. One
// task prepares at a time.
//
// A write without changes still proves that w is the latest writer. After an error any prefix of the changes may be
// stored, and w must not be used again. written becomes Ledger.Written.
func (w *QueueWriter) Prepare(changes []queue.Entry, summary *queue.Summary, written int64) func(*host.Scope) error {
	var commands []queueCommand
	// Each command has the time. If only the last had it, a later leader could set the deadlines of a prefix back twice.
	w.command.written = max(0, written)
	for len(changes) > 0 || len(commands) == 0 {
		n := min(len(changes), w.room)
		w.command.sequence++
		c := w.command
		c.changes, changes = changes[:n], changes[n:]
		commands = append(commands, c)
	}
	commands[len(commands)-1].summary = summary
	previous, stored := w.latest, &atomic.Bool{}
	w.latest = stored
	return func(sc *host.Scope) error {
		for _, c := range commands {
			r, err := w.q.sendEncoded(sc, callsite.QueueStateWrite, c.group, func() []byte {
				c.pipelined = previous != nil && !previous.Load()
				return c.encode()
			})
			if err != nil {
				return err
			}
			w.crowded.Store(r.crowded)
		}
		stored.Store(true)
		return nil
	}
}

// awaitTurn returns once the write before c is in the log or queued for it. Without the wait, a gap would fence c.
func (p *statePartition) awaitTurn(sc *host.Scope, c *queueCommand) error {
	inTurn := func() (ok bool) {
		stopped := p.Do(func() {
			target := p.store.queues.target(c)
			ok = target == nil || c.sequence <= max(target.sequence, p.queued[c.stateEpoch])+1
		})
		return ok || stopped != nil
	}
	if c.pipelined && !p.arrivals.Await(sc, p.s.h.Now().Add(reorderWait), inTurn) {
		return errOvertaken
	}
	return nil
}

// noteQueued records that write c is on its way into the log, and wakes the later writes that wait in awaitTurn. Call
// it right after the append, with the runtime's mutex held.
func (p *statePartition) noteQueued(c *queueCommand) {
	epoch, sequence := c.stateEpoch, c.sequence
	p.queued[epoch] = max(p.queued[epoch], sequence)
	p.AfterDurable(func(error) {
		if p.queued[epoch] == sequence {
			delete(p.queued, epoch)
		}
	})
	p.arrivals.Notify()
}
