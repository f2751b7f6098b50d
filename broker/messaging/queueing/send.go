package queueing

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// A send has two steps. planSend checks each message and chooses its partition, and carryOut appends the records. The
// destination is either a declared queue (a topic that was created as a queue) or a plain topic (an ordinary Kafka
// topic). A declared queue stores a delayed message at once, and hides it until it is due. A delayed message for a
// plain topic waits in an internal topic instead, the delay topic.

// SendMax is the most messages that one Send takes. It is large because the messages of one call can share a write,
// whereas each of several calls in a row waits for a write of its own.
const SendMax = 10_000

// Send stores messages in order, and returns an outcome for each. If Send itself returns an error, it has stored no
// message.
func (s *Service) Send(sc *host.Scope, name string, messages []queuedef.Message) ([]queuedef.Sent, error) {
	t, err := s.prepareSend(sc, name, messages)
	if err != nil {
		return nil, err
	}
	plan := s.planSend(t, queuedef.QueueOf(t), messages)
	s.carryOut(sc, plan)
	return s.resendIfReplaced(sc, name, plan)
}

// StartSend is Send with a callback, done, which must not block. If all valid messages go straight to one partition
// (the queue is not FIFO, and none needs the delay topic), StartSend returns true without waiting, and done is called
// once the messages have their outcomes. Otherwise StartSend calls done itself, and then returns false.
func (s *Service) StartSend(
	sc *host.Scope, name string, messages []queuedef.Message, done func([]queuedef.Sent, error),
) (later bool) {
	t, err := s.prepareSend(sc, name, messages)
	if err != nil {
		done(nil, err)
		return false
	}
	plan := s.planSend(t, queuedef.QueueOf(t), messages)
	if plan.fifo || len(plan.delayed) > 0 || len(plan.byPartition) != 1 {
		s.carryOut(sc, plan)
		done(s.resendIfReplaced(sc, name, plan))
		return false
	}
	to := forward.Partition{Topic: t.ID, Index: slices.Sorted(maps.Keys(plan.byPartition))[0]}
	out := plan.byPartition[to.Index]
	// The forwarder calls stored once for each record, in order. The call for the last record completes the send.
	stored := func(i int, offset int64, err error) {
		out.Results[i].Offset = offset
		out.Results[i].Err = cluster.Translate(err)
		if i < len(out.Results)-1 {
			return
		}
		s.cluster.CountSent(to, out)
		if err == nil {
			done(plan.results, nil)
			return
		}
		// resendIfReplaced may block, which this callback must not, so it gets a task of its own.
		s.cluster.Host.Go(sc, "broker.queue.resend", func(sc *host.Scope) { done(s.resendIfReplaced(sc, name, plan)) })
	}
	// The Chain keeps later records of this call from overtaking one that has failed.
	s.cluster.Forwarder.Publish(&forward.Publication{
		Site: callsite.AppendSent, To: to, Records: out.Records, Chain: &forward.Chain{}, Done: stored,
	})
	return true
}

// prepareSend checks the number of messages and returns the queue's topic. If a message has an MNS priority, it also
// turns on the queue's priorities, which changes the cluster's metadata.
func (s *Service) prepareSend(sc *host.Scope, name string, messages []queuedef.Message) (*replica.Topic, error) {
	if len(messages) > SendMax {
		return nil, queuedef.Invalid("a batch has at most %d messages", SendMax)
	}
	t, err := s.cluster.Find(sc, name)
	if err != nil {
		return nil, err
	}
	return t, s.cluster.PrepareForPriorities(sc, t, messages)
}

// resendIfReplaced returns the outcomes of a plan that has been carried out. If the send has failed because its queue
// was deleted and created anew, resendIfReplaced sends the messages to the new queue. It does so only if no message can
// have been stored, so that it never makes a duplicate.
func (s *Service) resendIfReplaced(sc *host.Scope, name string, plan *sendPlan) ([]queuedef.Sent, error) {
	results := plan.results
	mayBeStored := func(m queuedef.Sent) bool { return m.Err == nil || errors.Is(m.Err, replica.ErrUnknownOutcome) }
	lost := slices.IndexFunc(results, func(m queuedef.Sent) bool { return errors.Is(m.Err, queuedef.ErrNotFound) })
	if lost >= 0 && !slices.ContainsFunc(results, mayBeStored) && s.cluster.Replaced(sc, plan.topic, results[lost].Err) {
		probe.Hit(probe.QueueSendRepeated)
		return s.Send(sc, name, plan.messages)
	}
	return results, nil
}

// sendPlan says where the messages of one call go.
type sendPlan struct {
	topic       *replica.Topic
	fifo        bool
	messages    []queuedef.Message
	results     []queuedef.Sent             // one for each message
	byPartition map[int32]*cluster.Outgoing // the records to append; their Results point into results
	delayed     []int                       // the indexes of the messages that go to the delay topic
}

// planSend checks each message against the queue settings q, and chooses its partition in t. It does no I/O. An invalid
// message gets its error at once, and does not affect the others.
func (s *Service) planSend(t *replica.Topic, q *topicconfig.Queue, messages []queuedef.Message) *sendPlan {
	results := make([]queuedef.Sent, len(messages))
	byPartition := map[int32]*cluster.Outgoing{}
	var delayed []int // only a plain topic has any
	// The messages without a key all go to one partition, so that they stay in order.
	unkeyed := int32(s.cluster.Pick(len(t.Partitions)))
	for i := range messages {
		m := &messages[i]
		sent := &results[i]
		sent.Offset = -1 // not stored
		sent.Partition = unkeyed
		sent.Err = queuedef.CheckMessage(q, m)
		if sent.Err != nil {
			continue
		}
		record := s.cluster.RecordOf(q, m)
		if m.Key != nil || q.FIFO {
			sent.Partition = forward.PartitionOf(m.Key, len(t.Partitions))
		}
		if m.Partition != nil && !q.Declared() {
			sent.Partition = *m.Partition
		}
		if !q.Declared() && m.Delay != nil && *m.Delay > 0 {
			delayed = append(delayed, i)
			continue
		}
		out := byPartition[sent.Partition]
		if out == nil {
			out = &cluster.Outgoing{}
			byPartition[sent.Partition] = out
		}
		out.Records = append(out.Records, record)
		out.Results = append(out.Results, sent)
		sent.Err = cluster.ErrBehindFailure // the outcome if the append is never tried
	}
	return &sendPlan{
		topic: t, fifo: q.FIFO, messages: messages, results: results, byPartition: byPartition, delayed: delayed,
	}
}

// carryOut appends the records of a plan, to several partitions at once, and returns when every message has its outcome
// in plan.results.
func (s *Service) carryOut(sc *host.Scope, plan *sendPlan) {
	t := plan.topic
	partitions := slices.Sorted(maps.Keys(plan.byPartition))
	_ = fanout.Each(sc, s.cluster.Host, len(partitions), cluster.CallsAtOnce, func(sc *host.Scope, i int) error {
		to := forward.Partition{Topic: t.ID, Index: partitions[i]}
		s.cluster.SendTo(sc, callsite.AppendSent, to, plan.fifo, plan.byPartition[partitions[i]])
		return nil
	})
	s.sendDelayed(sc, t, plan.delayed, plan.messages, plan.results)
}

// sendDelayed stores the messages at indexes, which are meant for the plain topic t, in the delay topic. They cannot
// wait in t itself, because Kafka's consumers would read them before they are due. The leader of the delay topic
// appends each message to t when it is due.
func (s *Service) sendDelayed(
	sc *host.Scope, t *replica.Topic, indexes []int, messages []queuedef.Message, results []queuedef.Sent,
) {
	if len(indexes) == 0 {
		return
	}
	now := s.cluster.Wall()
	name := s.cluster.DelayTopicOf(s.cluster.Namespace(t.Name))
	err := s.cluster.Admin.EnsureInternalTopic(sc, name)
	delays := s.cluster.Topics.Live(name)
	if err != nil || delays == nil {
		err = replica.Explain(forward.ErrUnavailable, fmt.Sprintf("waiting for the topic %s: %v", name, err))
	}
	for _, i := range indexes {
		results[i].Err = cmp.Or(err, cluster.ErrBehindFailure) // the outcome if the append is never tried
	}
	if err != nil {
		return
	}
	_ = fanout.Each(sc, s.cluster.Host, len(indexes), cluster.CallsAtOnce, func(sc *host.Scope, n int) error {
		m := &messages[indexes[n]]
		sent := &results[indexes[n]]
		delay := queuedef.AtLeastMs(*m.Delay)
		id := queuedef.MessageID(s.cluster.Member.NewID())
		// The record's headers say when it is due, and which partition it goes to then.
		home := forward.Partition{Topic: t.ID, Index: sent.Partition}
		r := batch.Record{Key: m.Key, Value: m.Body, Headers: append(slices.Clip(m.Headers),
			batch.Header{Key: queuedef.HeaderID, Value: hex.AppendEncode(nil, id[:])},
			queuedef.NewNumberHeader(queuedef.HeaderSent, now),
			queuedef.NewNumberHeader(queuedef.HeaderDue, now+delay),
			batch.Header{Key: queuedef.HeaderTarget, Value: hex.AppendEncode(nil, queuedef.PartitionBytes(home))})}
		sent.Err = queuedef.CheckForLater(t, &r)
		if sent.Err != nil {
			return nil
		}
		to := forward.Partition{Topic: delays.ID, Index: queuedef.DelayLevel(delay)}
		sent.Err = cluster.Translate(s.cluster.Forwarder.PublishAndWait(sc, callsite.AppendDelayed, to, r)[0].Err)
		if sent.Err == nil {
			sent.ID = id
			s.cluster.Counters.Sent.Add(1)
		}
		return nil
	})
}
