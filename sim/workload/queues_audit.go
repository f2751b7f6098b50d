package workload

import (
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

// unknownOffset is the offset of a confirmed queue message. Audits look for those by value.
const unknownOffset = -1

// storedMessages returns the queue messages that must still be stored some time from now.
func storedMessages(c *Crowd, after time.Duration) []queueclient.Stored {
	if c.queues == nil {
		return nil
	}
	return c.queues.queues.MustBeStored(int64(c.w.Now().Add(after)))
}

// judgeQueues requires every confirmed message at or above the log start offset of a topic that may have it, until a
// client has asked for its removal.
func (l *Ledger) judgeQueues(streams []fsck.Stream, when string) {
	stored := storedMessages(l.crowd, 0)
	if len(stored) == 0 {
		return
	}
	type place struct {
		topic string
		value check.Value
	}
	found := map[place]bool{}
	for _, s := range streams {
		p := check.Partition{Topic: s.Topic, Index: s.Partition}
		log := l.logs[p]
		if log == nil || !queueclient.MayHoldMessages(s.Topic) {
			continue
		}
		if s.Topic == queueclient.DelayTopic && l.crowd.queues != nil {
			l.crowd.queues.countSpilled(log.values)
		}
		for at, v := range log.values {
			if log.last[at] == l.n && int64(at) >= s.LogStart {
				found[place{s.Topic, v}] = true
			}
		}
	}
	for _, m := range stored {
		kept := slices.ContainsFunc(m.Topics, func(topic string) bool { return found[place{topic, m.Value}] })
		if !kept && !slices.Contains(l.crowd.lostValues, m.Value) {
			l.fail(oracleAudit, "audit %d, %s: the queue message %s was confirmed and not deleted, and is in none of %v",
				l.n, when, m.Value, m.Topics)
			return
		}
	}
}

// countSpilled counts each message that an audit finds in the delay topic once.
func (r *queueRun) countSpilled(values []check.Value) {
	for _, v := range values {
		if v != 0 && !r.spilled[v] {
			r.spilled[v] = true
			r.Count(WorkQueueSpilled)
		}
	}
}

// noteDelayed takes a batch of the restored bucket, before the first start. Consumers cannot read the delay topic, and
// a delayed message may move there at any time after the start.
func (d *restoreDrill) noteDelayed(b fsck.Batch) {
	if b.Topic == queueclient.Delayed || b.Topic == queueclient.DelayTopic {
		for v := range tokens(b.Data) {
			d.delayed[v] = true
		}
	}
}

// checkQueues requires the queues' settings, which Kafka clients cannot see, and their messages.
func (d *restoreDrill) checkQueues(logs []*restoredLog) error {
	r := d.c.queues
	if r == nil {
		return nil
	}
	if err := d.judgeMessages(logs); err != nil {
		return err
	}
	return d.c.eventually("describe the restored queues", func(a *actor, sc *host.Scope) error {
		k := r.client(a, sc, nil)
		defer k.Close()
		return k.CheckAttributes(func(name string) bool { return d.topics[name].partitions > 0 })
	})
}

// judgeMessages requires the messages that the queues had at the backup. After a crash, one may be missing with its
// topic, or from a topic with a reported gap, unless the bucket has the only copy that it ever had.
func (d *restoreDrill) judgeMessages(logs []*restoredLog) error {
	for _, m := range d.messages {
		restored := slices.ContainsFunc(logs, func(log *restoredLog) bool {
			return slices.Contains(m.Topics, log.Topic) && slices.Contains(slices.Sorted(maps.Values(log.values)), m.Value)
		})
		if restored || slices.Contains(m.Topics, queueclient.DelayTopic) && d.delayed[m.Value] {
			d.c.exercised.Add(WorkQueueRestored, 1)
			continue
		}
		topics := slices.DeleteFunc(slices.Clone(m.Topics), func(topic string) bool {
			_, existed := d.streams[check.Partition{Topic: topic}]
			return !existed
		})
		inBucket := d.stored.values[m.Value] && len(topics) == 1 && !m.Copied
		reported := slices.ContainsFunc(topics, func(topic string) bool {
			hasGap := slices.ContainsFunc(d.report.Gaps, func(g node.Gap) bool { return g.Topic == topic })
			return hasGap && !inBucket || d.isNewerThanSnapshot(topic)
		})
		if d.stopped || !reported {
			return blame(oracleRestore, "the queue message %s is in none of %v; %+v", m.Value, m.Topics, d.report)
		}
	}
	return nil
}

// isNewerThanSnapshot reports whether the snapshot has no topic of that name, or one that was deleted since.
func (d *restoreDrill) isNewerThanSnapshot(name string) bool {
	t, _ := d.snapshot.TopicByName(name)
	return len(t.Streams) == 0 || t.Streams[0] != d.streams[check.Partition{Topic: name}]
}
