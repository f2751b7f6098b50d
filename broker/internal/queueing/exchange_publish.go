package queueing

import (
	"errors"
	"sync/atomic"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/metadata"
)

// Outcomes receives the outcomes of a message that is being published. Its functions must not block.
type Outcomes struct {
	// Copy is called for each of Targets.Queues, once its copy is durable or has failed.
	Copy func(queue metadata.UUID)
	// Message is called last, with nil if every copy is durable. It is not called for a message without copies.
	Message func(error)
}

// Queues returns the ids of the queues that get a copy at once. The caller must not change them.
func (t Targets) Queues() []metadata.UUID { return t.now }

// Publish begins to store a message in the queues that Route has returned, after the messages that were published
// before. Each copy takes memory of its own, so they go atOnce at a time; with more queues than that, a later message
// can overtake this one until it has its outcome.
func (r *Routes) Publish(queues Targets, m *Message, atOnce int, report Outcomes) {
	recordFor := func(q *topicconfig.Queue) batch.Record {
		r.cluster.Counters.Sent.Add(1)
		return r.cluster.recordOf(q, m)
	}
	if queues.Len() == 0 {
		r.cluster.Counters.Unroutable.Add(1)
	}
	g := &fanOut{cluster: r.cluster, admission: &r.admission, waiting: queues, atOnce: atOnce, recordFor: recordFor, done: report.Message}
	g.site = callsite.AppendRouted
	g.copyEnded = report.Copy
	g.sendRound()
}

// fanOut sends the copies of one message in rounds, and collects their outcomes. As in RabbitMQ, a queue that
// fails does not keep the message from the others.
type fanOut struct {
	cluster   *Client
	admission *admission
	site      callsite.Site
	waiting   Targets // for later rounds
	atOnce    int
	recordFor func(*topicconfig.Queue) batch.Record
	done      func(error)
	// copyEnded is Outcomes.Copy, or nil if the broker itself publishes.
	copyEnded func(metadata.UUID)
	// retriesApart selects sendOrRetryApart.
	retriesApart bool
	// receipts is nil unless the message is a parked dead letter.
	reachedTargets *reachedTargets

	left    atomic.Int32 // of this round
	failure atomic.Pointer[error]
}

func (g *fanOut) copied(_ int, _ int64, err error) {
	if errors.Is(err, ErrFull) { // it must not hide a failure
		g.failure.CompareAndSwap(nil, new(ErrFull))
	} else if err != nil && !errors.Is(err, replica.ErrUnknownPartition) { // that copy goes with its queue
		g.failure.Store(new(translate(err)))
	}
	if g.left.Add(-1) > 0 {
		return
	}
	switch failure := g.failure.Load(); {
	case g.waiting.Len() > 0:
		g.sendRound()
	case failure != nil:
		g.done(*failure)
	default:
		g.done(nil)
	}
}

// sendRound begins a round.
func (g *fanOut) sendRound() {
	now := g.waiting.now[:min(len(g.waiting.now), g.atOnce)]
	later := g.waiting.later[:min(len(g.waiting.later), g.atOnce-len(now))]
	g.waiting.now, g.waiting.later = g.waiting.now[len(now):], g.waiting.later[len(later):]
	g.left.Store(int32(len(now) + len(later)))
	for _, id := range now {
		g.send(id)
	}
	for _, exchange := range later {
		g.postpone(exchange)
	}
}

func (g *fanOut) send(id metadata.UUID) {
	settings, partitions := plainQueue, 1 // of a queue that was deleted since, as the Forwarder will find
	if t := g.cluster.Topics.ByID(id); t != nil {
		settings, partitions = queueOf(t), len(t.Partitions)
	}
	record := g.recordFor(settings)
	to := forward.Partition{Topic: id, Index: forward.PartitionOf(record.Key, partitions)}
	if g.retriesApart {
		g.sendOrRetryApart(to, record)
		return
	}
	p := &forward.Publication{Site: g.site, To: to, Records: []batch.Record{record}, Done: g.copiedTo(queue.Target(id))}
	if g.copyEnded != nil {
		p.Done = func(i int, offset int64, err error) {
			g.copyEnded(id)
			g.copied(i, offset, err)
		}
	}
	g.admission.enter(pendingMessage{Publication: p, parked: g.reachedTargets != nil})
}
