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
	"github.com/weirmq/weir/broker/internal/queueing/cluster"
	"github.com/weirmq/weir/broker/internal/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/probe"
)

// SendMax is how many messages one Send takes. They share their writes, which those of several calls in a row cannot.
const SendMax = 10_000

// Send stores messages in order, and returns an outcome for each. After an error none was stored.
func (s *Service) Send(sc *host.Scope, name string, messages []queuedef.Message) ([]queuedef.Sent, error) {
	t, err := s.prepareSend(sc, name, messages)
	if err != nil {
		return nil, err
	}
	plan := s.planSend(t, queuedef.QueueOf(t), messages)
	s.carryOut(sc, plan)
	return s.resendIfReplaced(sc, name, plan)
}

// StartSend is Send with a callback, which must not block. It does not wait for messages that go straight to one
// partition, and reports whether that is so. Otherwise it has called done when it returns.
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
		s.cluster.Host.Go(sc, "broker.queue.resend", func(sc *host.Scope) { done(s.resendIfReplaced(sc, name, plan)) })
	}
	s.cluster.Forwarder.Publish(&forward.Publication{
		Site: callsite.AppendSent, To: to, Records: out.Records, Chain: &forward.Chain{}, Done: stored,
	})
	return true
}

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

// resendIfReplaced returns the outcomes of a plan that has been carried out. If it has failed only because its queue
// was created anew, the messages go to the new one.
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
	results     []queuedef.Sent
	byPartition map[int32]*cluster.Outgoing
	delayed     []int // the indexes of those that wait in the delay topic
}

func (s *Service) planSend(t *replica.Topic, q *topicconfig.Queue, messages []queuedef.Message) *sendPlan {
	results := make([]queuedef.Sent, len(messages))
	byPartition := map[int32]*cluster.Outgoing{}
	var delayed []int // for a plain topic
	unkeyed := int32(s.cluster.Pick(len(t.Partitions)))
	for i := range messages {
		m := &messages[i]
		sent := &results[i]
		sent.Offset = -1
		sent.Partition = unkeyed
		if sent.Err = queuedef.CheckMessage(q, m); sent.Err != nil {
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
		sent.Err = cluster.ErrBehindFailure // until it is tried
	}
	return &sendPlan{
		topic: t, fifo: q.FIFO, messages: messages, results: results, byPartition: byPartition, delayed: delayed,
	}
}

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

// sendDelayed stores some messages for a plain topic in the delay topic. Its readers could not all skip them until they
// are due.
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
		results[i].Err = cmp.Or(err, cluster.ErrBehindFailure) // until it is tried
	}
	if err != nil {
		return
	}
	_ = fanout.Each(sc, s.cluster.Host, len(indexes), cluster.CallsAtOnce, func(sc *host.Scope, n int) error {
		m := &messages[indexes[n]]
		sent := &results[indexes[n]]
		delay := queuedef.AtLeastMs(*m.Delay)
		id := queuedef.MessageID(s.cluster.Member.NewID())
		home := forward.Partition{Topic: t.ID, Index: sent.Partition}
		r := batch.Record{Key: m.Key, Value: m.Body, Headers: append(slices.Clip(m.Headers),
			batch.Header{Key: queuedef.HeaderID, Value: hex.AppendEncode(nil, id[:])},
			queuedef.NewNumberHeader(queuedef.HeaderSent, now),
			queuedef.NewNumberHeader(queuedef.HeaderDue, now+delay),
			batch.Header{Key: queuedef.HeaderTarget, Value: hex.AppendEncode(nil, queuedef.PartitionBytes(home))})}
		if sent.Err = queuedef.CheckForLater(t, &r); sent.Err != nil {
			return nil
		}
		if queuedef.SizeOf(&r) > topicconfig.EarlyBatchMax && !s.cluster.Has(cluster.LargeDelayedMessages) {
			sent.Err = cluster.LargeDelayedMessages.Refusal()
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
