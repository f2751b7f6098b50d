package queueing

import (
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
)

// HeaderPriority has a priority of MNS other than the default. 1 is the most urgent.
const (
	HeaderPriority               = "weir.priority"
	DefaultPriority, PriorityMax = 8, 16
)

// The values of Discipline.Overflow.
const (
	DropHead         = topicconfig.DropHead
	RejectPublish    = topicconfig.RejectPublish
	RejectPublishDLX = topicconfig.RejectPublishDLX
)

// A quorum queue of RabbitMQ has two priorities, and every third delivery is of its oldest message.
const quorumHighPriority, quorumOldestEvery = 5, 3

func isQuorum(q *topicconfig.Queue) bool { return q.Attributes[AMQPType] == "quorum" }

// PriorityOf returns the MNS priority of a record, which any protocol may have written.
func PriorityOf(headers []batch.Header) int64 {
	return min(max(numberHeader(&batch.Record{Headers: headers}, HeaderPriority, DefaultPriority), 1), PriorityMax)
}

// rankOf returns queue.Record.Priority, which is 0 for an ordinary message.
func rankOf(q *topicconfig.Queue, headers []batch.Header) int16 {
	if q.Attributes[AMQPType] == "" {
		return int16(DefaultPriority - PriorityOf(headers))
	}
	switch priority := propertiesOf(headers)[amqpwire.Priority]; {
	case len(priority) == 0:
		return 0
	case isQuorum(q):
		return min(int16(priority[0])/quorumHighPriority, 1)
	default:
		return min(int16(priority[0]), int16(q.Discipline.MaxPriority.Max))
	}
}

func (p *policy) applyDiscipline() {
	q := p.settings
	p.Prioritized = q.HasPriorities()
	if q.Prioritized && isQuorum(q) {
		p.OldestEvery = quorumOldestEvery
	}
	if d := &q.Discipline; d.Limited() {
		p.Length, p.DropHead = &queue.Length{Records: d.MaxLength.Or(-1), Bytes: d.MaxBytes.Or(-1)}, !d.Rejects()
	}
}

// prepareForPriorities precedes the sending of MNS messages.
func (s *Service) prepareForPriorities(sc *host.Scope, t *replica.Topic, messages []Message) error {
	hasPriority := func(m Message) bool { return PriorityOf(m.Headers) != DefaultPriority }
	switch q := queueOf(t); {
	case !slices.ContainsFunc(messages, hasPriority):
		return nil
	case !q.Declared() || q.FIFO || q.Attributes[AMQPType] != "":
		return invalid("a FIFO queue, an AMQP queue or a Kafka topic has no MNS priorities; leave the priority at %d",
			DefaultPriority)
	case q.Prioritized:
		return nil
	case !s.hasDeliveryLevel():
		return s.routes.needsLevel("a message with a priority")
	}
	return s.rewrite(sc, t, enablePriorities)
}

func enablePriorities(q *topicconfig.Queue) error {
	q.Prioritized = true
	return nil
}

// expectPriority is awaitPriorities for a message that moves. That does not wait for the controllers: a queue also
// sorts the messages that it has when it gets priorities.
func (r *Routes) expectPriority(headers []batch.Header, queues ...*replica.Topic) {
	_ = r.awaitPriorities(queues, headers)
}

// gainsPriorities reports whether a queue gets priorities with the first message that has one.
func gainsPriorities(q *topicconfig.Queue) bool {
	return !q.Prioritized && (isQuorum(q) || q.Declared() && !q.FIFO && q.Attributes[AMQPType] == "")
}

// awaitPriorities fails until the queues of a routed message honor its priority.
func (r *Routes) awaitPriorities(queues []*replica.Topic, headers []batch.Header) error {
	s := r.s
	var waiting []*replica.Topic
	for _, t := range queues {
		if q := queueOf(t); gainsPriorities(q) && rankOf(q, headers) != 0 && s.hasDeliveryLevel() {
			waiting = append(waiting, t)
		}
	}
	if len(waiting) == 0 {
		return nil
	}
	if s.prioritizing.CompareAndSwap(false, true) {
		s.h.Go(s.deps.Supervisor.Root, "broker.queue.prioritize", func(sc *host.Scope) {
			defer s.prioritizing.Store(false)
			for _, t := range waiting {
				_ = s.rewrite(sc, t, enablePriorities) // the publisher tries again
			}
		})
	}
	return replica.Explain(forward.ErrUnavailable, "waiting for the controllers to enable the queue's priorities")
}
