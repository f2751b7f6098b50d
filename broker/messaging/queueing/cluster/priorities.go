package cluster

import (
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// PrepareForPriorities turns on the priorities of an MNS queue if one of the messages has a priority. Call it before
// sending them.
func (c *Client) PrepareForPriorities(sc *host.Scope, t *replica.Topic, messages []queuedef.Message) error {
	hasPriority := func(m queuedef.Message) bool { return queuedef.PriorityOf(m.Headers) != queuedef.DefaultPriority }
	switch q := queuedef.QueueOf(t); {
	case !slices.ContainsFunc(messages, hasPriority):
		return nil
	case !q.Declared() || q.FIFO || queuedef.PolicyOf(q).Priorities != queuedef.MNSPriorities:
		return queuedef.Invalid(
			"a FIFO queue, an AMQP queue or a Kafka topic has no MNS priorities; leave the priority at %d",
			queuedef.DefaultPriority)
	case q.Prioritized:
		return nil
	}
	return c.Rewrite(sc, t, enablePriorities)
}

func enablePriorities(q *topicconfig.Queue) error {
	q.Prioritized = true
	return nil
}

// ExpectPriority is AwaitPriorities for a message that moves between queues: it starts to turn on priorities, but does
// not fail. Such a message need not wait, because a queue that gets priorities also sorts the messages that it already
// has.
func (c *Client) ExpectPriority(headers []batch.Header, queues ...*replica.Topic) {
	_ = c.AwaitPriorities(queues, headers)
}

// AwaitPriorities returns nil if all queues of a routed message honor its priority. Otherwise it starts to turn on
// their priorities in the background, and fails with ErrUnavailable, so that the caller retries. It does not block.
func (c *Client) AwaitPriorities(queues []*replica.Topic, headers []batch.Header) error {
	var waiting []*replica.Topic
	for _, t := range queues {
		p := queuedef.PolicyOf(queuedef.QueueOf(t))
		if p.GainsPriorities && p.Rank(headers) != 0 {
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
				_ = c.Rewrite(sc, t, enablePriorities) // the publisher tries again
			}
		})
	}
	return replica.Explain(forward.ErrUnavailable, "waiting for the controllers to enable the queue's priorities")
}
