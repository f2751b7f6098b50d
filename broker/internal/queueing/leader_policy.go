package queueing

import (
	"cmp"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/metadata"
)

// policy is what a search needs to know of its queue.
type policy struct {
	queue.Policy
	settings   *topicconfig.Queue
	attributes Policy // decoded from settings
	name       string
	names      tenant.Namespace // of name
	relay      bool             // it is the delay topic
	halves     bool             // it is a topic of half messages
	match      Matcher          // nil for all records
	// groupTopic is the dead-letter topic of a consumer group, which is created when the first one moves.
	groupTopic string

	deadLetters          metadata.UUID
	deadLetterPartitions int
	stampsCounts         bool          // dead letters get headerReceives
	delays               metadata.UUID // the delay topic, with MoveDelayed
}

func (l *leader) policyOf(t *replica.Topic, group string) *policy {
	q := queueOf(t)
	if group != "" {
		q = plainQueue
	}
	p := &policy{settings: q, attributes: PolicyOf(q), name: cmp.Or(q.Name, t.Name), relay: t.Internal}
	p.names = l.cluster.Namespace(p.name)
	p.FIFO, p.MoveExpired = q.FIFO, p.relay
	p.applyDiscipline()
	p.MoveEagerly = q.Declared() && host.Buggify(l.cluster.Host, "broker.queue.spill")
	if q.DeadLetter != "" {
		p.deadLetters = l.cluster.resolveTarget(q.DeadLetter, q.DeadLetterID, q.Grantor, p.names.Strip(p.name))
	}
	if q.DeadLetter != "" && l.cluster.exists(p.deadLetters) {
		p.MaxCount, p.MoveExpired, p.deadLetterPartitions = q.MaxReceives, q.MoveExpired, 1
		if target := l.cluster.Topics.ByID(p.deadLetters); target != nil {
			p.deadLetterPartitions = len(target.Partitions)
		}
	}
	switch limit := cmp.Or(q.DeadRoute.MaxReceives, q.DeadRoute.DefaultReceives); {
	case q.DeadRoute.Enabled:
		p.MaxCount, p.MoveExpired = cmp.Or(limit, queue.Rejected), true
		p.Parks = p.attributes.Parks
	case limit > 0 && q.DeadLetter == "":
		p.MaxCount, p.DropExhausted = limit, true
	}
	p.stampsCounts = q.DeadLetter != "" && l.cluster.Has(ReceiveCounts)
	if delays := l.cluster.Topics.Live(l.cluster.delayTopicOf(p.names)); delays != nil && delays.Internal {
		p.MoveDelayed, p.delays = true, delays.ID
	}
	return p
}

// policy returns that of the request's queue or group.
func (c *leaderCall) policy() *policy {
	p := c.leader.policyOf(c.t, c.target.Group)
	p.match, p.OnePerKey, p.Rules = c.match, c.target.Consumer.onePerKey, c.target.Rules
	if c.target.Consumer.deadLetters == "" {
		return p
	}
	p.FIFO, p.groupTopic, p.deadLetterPartitions = true, c.target.Consumer.deadLetters, 1
	if c.t.Name != p.groupTopic { // otherwise a dead letter would be appended again and again
		p.MaxCount = c.target.Consumer.maxReceives
	}
	// A long poll may outlive its consumer, and must not drop what the next one subscribes to.
	if c.isLongPoll {
		p.match = nil
	}
	return p
}

func (p *policy) applyDiscipline() {
	q := p.settings
	p.Prioritized = q.HasPriorities()
	p.OldestEvery = p.attributes.OldestEvery
	if d := &q.Discipline; d.Limited() {
		p.Length, p.DropHead = &queue.Length{Records: d.MaxLength.Or(-1), Bytes: d.MaxBytes.Or(-1)}, !d.Rejects()
	}
}

// promptCount is the MaxCount that applies without a receive. As in SQS, a message moves to a dead-letter queue only
// when it would be delivered again, so that a slow consumer can still accept it.
func (p *policy) promptCount() int32 {
	if p.MaxCount > 0 && (p.settings.DeadLetter != "" || p.groupTopic != "") {
		return queue.Rejected
	}
	return p.MaxCount
}

// isOthersRetry reports whether a record has returned from the dead letters of another consumer group.
func (p *policy) isOthersRetry(r *batch.Record) bool {
	if p.groupTopic == "" {
		return false
	}
	from := header(r, headerRetry)
	return from != nil && string(from) != withoutNamespace(p.groupTopic)
}
