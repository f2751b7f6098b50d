package queueing

import (
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
)

// prepareForPriorities precedes the sending of MNS messages.
func (c *Client) prepareForPriorities(sc *host.Scope, t *replica.Topic, messages []Message) error {
	hasPriority := func(m Message) bool { return PriorityOf(m.Headers) != DefaultPriority }
	switch q := queueOf(t); {
	case !slices.ContainsFunc(messages, hasPriority):
		return nil
	case !q.Declared() || q.FIFO || PolicyOf(q).Priorities != MNSPriorities:
		return invalid("a FIFO queue, an AMQP queue or a Kafka topic has no MNS priorities; leave the priority at %d",
			DefaultPriority)
	case q.Prioritized:
		return nil
	case !c.Has(Priorities):
		return Priorities.Refusal()
	}
	return c.rewrite(sc, t, enablePriorities)
}

func enablePriorities(q *topicconfig.Queue) error {
	q.Prioritized = true
	return nil
}

// expectPriority is awaitPriorities for a message that moves. That does not wait for the controllers: a queue also
// sorts the messages that it has when it gets priorities.
func (c *Client) expectPriority(headers []batch.Header, queues ...*replica.Topic) {
	_ = c.awaitPriorities(queues, headers)
}

// awaitPriorities fails until the queues of a routed message honor its priority.
func (c *Client) awaitPriorities(queues []*replica.Topic, headers []batch.Header) error {
	var waiting []*replica.Topic
	for _, t := range queues {
		if p := PolicyOf(queueOf(t)); p.GainsPriorities && p.Rank(headers) != 0 && c.Has(Priorities) {
			waiting = append(waiting, t)
		}
	}
	if len(waiting) == 0 {
		return nil
	}
	if c.prioritizing.CompareAndSwap(false, true) {
		c.Go("broker.queue.prioritize", func(sc *host.Scope) {
			defer c.prioritizing.Store(false)
			for _, t := range waiting {
				_ = c.rewrite(sc, t, enablePriorities) // the publisher tries again
			}
		})
	}
	return replica.Explain(forward.ErrUnavailable, "waiting for the controllers to enable the queue's priorities")
}
