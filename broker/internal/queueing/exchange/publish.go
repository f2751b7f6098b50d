package exchange

import (
	"errors"
	"sync/atomic"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/queueing/cluster"
	"github.com/weirmq/weir/broker/internal/queueing/queuedef"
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
func (r *Routes) Publish(queues Targets, m *queuedef.Message, atOnce int, report Outcomes) {
	recordFor := func(q *topicconfig.Queue) batch.Record {
		r.cluster.Counters.Sent.Add(1)
		return r.cluster.RecordOf(q, m)
	}
	if queues.Len() == 0 {
		r.cluster.Counters.Unroutable.Add(1)
	}
	f := &fanOut{
		cluster: r.cluster, admission: &r.admission, site: callsite.AppendRouted, waiting: queues,
		atOnce: atOnce, recordFor: recordFor, done: report.Message, copyEnded: report.Copy,
	}
	f.sendRound()
}

// fanOut sends the copies of one message, and calls done once, after the last has its outcome. So a publisher is
// confirmed only when every copy is durable. The copies go in rounds of atOnce, which bounds their memory. The
// forwarder reports outcomes from several tasks, and the one that ends a round begins the next. As in RabbitMQ, a queue
// that fails does not keep the message from the others.
type fanOut struct {
	cluster   *cluster.Client
	admission *admission
	site      callsite.Site
	waiting   Targets // for later rounds
	atOnce    int
	recordFor func(*topicconfig.Queue) batch.Record
	done      func(error)
	// copyEnded is Outcomes.Copy, or nil if the broker itself publishes.
	copyEnded func(metadata.UUID)
	// retriesApart makes each copy go through sendOrRetryApart, so that it is retried on its own.
	retriesApart bool
	// reachedTargets is nil unless the message is a parked dead letter, which its queue keeps until all targets have a
	// copy.
	reachedTargets *queuedef.ReachedTargets

	left    atomic.Int32 // the copies of this round that have no outcome yet
	failure atomic.Pointer[error]
}

// copied takes the outcome of one copy. After the last of a round, it begins the next round or calls done. ErrFull
// counts only if no copy has failed in another way.
func (f *fanOut) copied(_ int, _ int64, err error) {
	if errors.Is(err, queuedef.ErrFull) { // it must not hide a failure
		f.failure.CompareAndSwap(nil, new(queuedef.ErrFull))
	} else if err != nil && !errors.Is(err, replica.ErrUnknownPartition) { // a deleted queue needs no copy
		f.failure.Store(new(cluster.Translate(err)))
	}
	if f.left.Add(-1) > 0 {
		return
	}
	switch failure := f.failure.Load(); {
	case f.waiting.Len() > 0:
		f.sendRound()
	case failure != nil:
		f.done(*failure)
	default:
		f.done(nil)
	}
}

// sendRound sends up to atOnce of the waiting copies.
func (f *fanOut) sendRound() {
	now := f.waiting.now[:min(len(f.waiting.now), f.atOnce)]
	later := f.waiting.later[:min(len(f.waiting.later), f.atOnce-len(now))]
	f.waiting.now = f.waiting.now[len(now):]
	f.waiting.later = f.waiting.later[len(later):]
	f.left.Store(int32(len(now) + len(later)))
	for _, id := range now {
		f.send(id)
	}
	for _, exchange := range later {
		f.postpone(exchange)
	}
}

func (f *fanOut) send(id metadata.UUID) {
	settings := queuedef.PlainQueue // if the queue was deleted meanwhile, the Forwarder reports that
	partitions := 1
	if t := f.cluster.Topics.ByID(id); t != nil {
		settings = queuedef.QueueOf(t)
		partitions = len(t.Partitions)
	}
	record := f.recordFor(settings)
	to := forward.Partition{Topic: id, Index: forward.PartitionOf(record.Key, partitions)}
	if f.retriesApart {
		f.sendOrRetryApart(to, record)
		return
	}
	p := &forward.Publication{Site: f.site, To: to, Records: []batch.Record{record}, Done: f.copiedTo(queue.Target(id))}
	if f.copyEnded != nil {
		p.Done = func(i int, offset int64, err error) {
			f.copyEnded(id)
			f.copied(i, offset, err)
		}
	}
	f.admission.enter(pendingMessage{Publication: p, parked: f.reachedTargets != nil})
}
