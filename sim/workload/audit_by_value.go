package workload

import (
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/sim/check"
)

// UnknownOffset is the offset of a confirmed queue message. Audits look for those by value.
const UnknownOffset = -1

const (
	// delayTopic is the internal topic in which delayed messages may wait.
	delayTopic = "__delay"

	workMessagesRestored = "restored queue messages verified"
)

// MessageStore is the queues of a run, whose clients learn no offsets.
type MessageStore interface {
	// MustBeStored returns the confirmed messages that the brokers may not have removed by a time.
	MustBeStored(at int64) []StoredMessage
	// SawDelayed is told the values that an audit finds in the delay topic.
	SawDelayed([]check.Value)
	// CheckRestored requires the settings of the queues that a restored bucket has, which Kafka clients cannot see.
	CheckRestored(k *KafkaClient, restored func(queue string) bool) error
}

// StoredMessage is a message that one of some topics must have.
type StoredMessage struct {
	Value  check.Value
	Topics []string
	Copied bool // other queues have the same value
}

// storedMessages returns the queue messages that must still be stored some time from now.
func storedMessages(c *Crowd, after time.Duration) []StoredMessage {
	if c.messages == nil {
		return nil
	}
	return c.messages.MustBeStored(int64(c.w.Now().Add(after)))
}

// checkMessages requires every confirmed message at or above the log start offset of a topic that may have it, until a
// client has asked for its removal.
func (l *Ledger) checkMessages(streams []fsck.Stream, when string) {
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
		if log == nil {
			continue
		}
		if s.Topic == delayTopic {
			l.crowd.messages.SawDelayed(log.values)
		}
		if !slices.ContainsFunc(stored, func(m StoredMessage) bool { return slices.Contains(m.Topics, s.Topic) }) {
			continue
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

// noteDelayed takes a batch of the restored bucket, before the first start. Consumers cannot read the delay topic, and
// a delayed message may move there at any time after the start.
func (d *restoreDrill) noteDelayed(b fsck.Batch) {
	if slices.Contains(messaging().DelayTopics, b.Topic) {
		for v := range tokens(b.Data) {
			d.delayed[v] = true
		}
	}
}

// checkMessages requires the queues' settings, which Kafka clients cannot see, and their messages.
func (d *restoreDrill) checkMessages(logs []*restoredLog) error {
	if d.c.messages == nil {
		return nil
	}
	if err := d.requireMessages(logs); err != nil {
		return err
	}
	restored := func(queue string) bool { return d.topics[queue].partitions > 0 }
	return Env{d.c}.Eventually("describe the restored queues", func(k *KafkaClient) error {
		return d.c.messages.CheckRestored(k, restored)
	})
}

// requireMessages requires the messages that the queues had at the backup. After a crash, one may be missing with its
// topic, or from a topic with a reported gap, unless the bucket has the only copy that it ever had.
func (d *restoreDrill) requireMessages(logs []*restoredLog) error {
	for _, m := range d.messages {
		restored := slices.ContainsFunc(logs, func(log *restoredLog) bool {
			return slices.Contains(m.Topics, log.Topic) && slices.Contains(slices.Sorted(maps.Values(log.values)), m.Value)
		})
		if restored || slices.Contains(m.Topics, delayTopic) && d.delayed[m.Value] {
			d.c.exercised.Add(workMessagesRestored, 1)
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
		if d.isComplete() || !reported {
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
