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
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// SendMax is how many messages one Send takes. They share their writes, which those of several calls in a row cannot.
	SendMax = 10_000
	// fifoBatchBytes ends a batch for a FIFO queue, unless its first message alone is larger.
	fifoBatchBytes = 1 << 20
	// callsAtOnce bounds the partitions or queues that one call addresses at a time.
	callsAtOnce = 128
)

var errBehindFailure = replica.Explain(forward.ErrUnavailable, "an earlier message could not be stored")

// Send stores messages in order, and returns an outcome for each. After an error none was stored.
func (s *Service) Send(sc *host.Scope, name string, messages []Message) ([]Sent, error) {
	t, err := s.prepareSend(sc, name, messages)
	if err != nil {
		return nil, err
	}
	plan := s.planSend(t, queueOf(t), messages)
	s.carryOut(sc, plan)
	return s.resendIfReplaced(sc, name, plan)
}

// StartSend is Send with a callback, which must not block. It does not wait for messages that go straight to one
// partition, and reports whether that is so. Otherwise it has called done when it returns.
func (s *Service) StartSend(sc *host.Scope, name string, messages []Message, done func([]Sent, error)) (later bool) {
	t, err := s.prepareSend(sc, name, messages)
	if err != nil {
		done(nil, err)
		return false
	}
	plan := s.planSend(t, queueOf(t), messages)
	if plan.fifo || len(plan.delayed) > 0 || len(plan.byPartition) != 1 {
		s.carryOut(sc, plan)
		done(s.resendIfReplaced(sc, name, plan))
		return false
	}
	to := forward.Partition{Topic: t.ID, Index: slices.Sorted(maps.Keys(plan.byPartition))[0]}
	out := plan.byPartition[to.Index]
	stored := func(i int, offset int64, err error) {
		out.results[i].Offset = offset
		out.results[i].Err = translate(err)
		if i < len(out.results)-1 {
			return
		}
		s.countSent(to, out)
		if err == nil {
			done(plan.results, nil)
			return
		}
		s.h.Go(sc, "broker.queue.resend", func(sc *host.Scope) { done(s.resendIfReplaced(sc, name, plan)) })
	}
	s.deps.Forwarder.Publish(&forward.Publication{
		Site: callsite.AppendSent, To: to, Records: out.records, Chain: &forward.Chain{}, Done: stored,
	})
	return true
}

func (s *Service) prepareSend(sc *host.Scope, name string, messages []Message) (*replica.Topic, error) {
	if len(messages) > SendMax {
		return nil, invalid("a batch has at most %d messages", SendMax)
	}
	t, err := s.find(sc, name)
	if err != nil {
		return nil, err
	}
	return t, s.prepareForPriorities(sc, t, messages)
}

// resendIfReplaced returns the outcomes of a plan that has been carried out. If it has failed only because its queue
// was created anew, the messages go to the new one.
func (s *Service) resendIfReplaced(sc *host.Scope, name string, plan *sendPlan) ([]Sent, error) {
	results := plan.results
	mayBeStored := func(m Sent) bool { return m.Err == nil || errors.Is(m.Err, replica.ErrUnknownOutcome) }
	lost := slices.IndexFunc(results, func(m Sent) bool { return errors.Is(m.Err, ErrNotFound) })
	if lost >= 0 && !slices.ContainsFunc(results, mayBeStored) && s.replaced(sc, plan.topic, results[lost].Err) {
		probe.Hit(probe.QueueSendRepeated)
		return s.Send(sc, name, plan.messages)
	}
	return results, nil
}

// sendPlan says where the messages of one call go.
type sendPlan struct {
	topic       *replica.Topic
	fifo        bool
	messages    []Message
	results     []Sent
	byPartition map[int32]*outgoing
	delayed     []int // the indexes of those that wait in the delay topic
}

// outgoing is the messages of one call for one partition.
type outgoing struct {
	records []batch.Record
	results []*Sent
}

func (s *Service) send(sc *host.Scope, t *replica.Topic, q *topicconfig.Queue, messages []Message) []Sent {
	plan := s.planSend(t, q, messages)
	s.carryOut(sc, plan)
	return plan.results
}

func (s *Service) planSend(t *replica.Topic, q *topicconfig.Queue, messages []Message) *sendPlan {
	results := make([]Sent, len(messages))
	byPartition := map[int32]*outgoing{}
	var delayed []int // for a plain topic
	unkeyed := int32(s.pick(len(t.Partitions)))
	for i := range messages {
		m, sent := &messages[i], &results[i]
		sent.Offset, sent.Partition = -1, unkeyed
		if sent.Err = checkMessage(q, m); sent.Err != nil {
			continue
		}
		record := s.recordOf(q, m)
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
			out = &outgoing{}
			byPartition[sent.Partition] = out
		}
		out.records, out.results = append(out.records, record), append(out.results, sent)
		sent.Err = errBehindFailure // until it is tried
	}
	return &sendPlan{
		topic: t, fifo: q.FIFO, messages: messages, results: results, byPartition: byPartition, delayed: delayed,
	}
}

func (s *Service) carryOut(sc *host.Scope, plan *sendPlan) {
	t := plan.topic
	partitions := slices.Sorted(maps.Keys(plan.byPartition))
	_ = fanout.Each(sc, s.h, len(partitions), callsAtOnce, func(sc *host.Scope, i int) error {
		to := forward.Partition{Topic: t.ID, Index: partitions[i]}
		s.sendTo(sc, callsite.AppendSent, to, plan.fifo, plan.byPartition[partitions[i]])
		return nil
	})
	s.sendDelayed(sc, t, plan.delayed, plan.messages, plan.results)
}

func checkMessage(q *topicconfig.Queue, m *Message) error {
	extras := sizeOf(&batch.Record{Key: m.Key, Headers: m.Headers})
	switch {
	case len(m.Body) > q.MaxBytes && q.Declared():
		return replica.Explain(batch.ErrTooLarge,
			fmt.Sprintf("the message has %d bytes; the queue's limit is %d", len(m.Body), q.MaxBytes))
	case extras > ExtrasMax:
		return replica.Explain(batch.ErrTooLarge,
			fmt.Sprintf("the message's key and headers take %d bytes; the limit is %d", extras, ExtrasMax))
	case slices.ContainsFunc(m.Headers, isOwnHeader):
		return invalid("the names of headers that begin with %s are reserved", headerPrefix)
	case m.DedupID != "" && !q.FIFO:
		return invalid("only FIFO queues deduplicate messages")
	case len(m.DedupID) > NameMax:
		return invalid("a deduplication id has at most %d bytes", NameMax)
	case m.Delay == nil:
		return nil
	case *m.Delay > 0 && q.FIFO:
		return invalid("a FIFO queue has no delay per message; set the queue's")
	}
	return checkDuration("delay", *m.Delay, DelayMax)
}

func (s *Service) recordOf(q *topicconfig.Queue, m *Message) batch.Record {
	r := batch.Record{Key: m.Key, Value: m.Body, Headers: slices.Clip(m.Headers)}
	delay := delayOf(q)
	if m.Delay != nil {
		delay = atLeastMs(*m.Delay)
	}
	if delay > 0 && !q.FIFO {
		r.Headers = append(r.Headers, newNumberHeader(headerDelay, delay))
	}
	if m.Immediate && s.hasDeliveryLevel() {
		r.Headers = append(r.Headers, newNumberHeader(headerTTL, 0))
	} else if m.TTL > 0 {
		r.Headers = append(r.Headers, newNumberHeader(headerTTL, min(m.TTL, ttlMax).Milliseconds()))
	}
	if q.FIFO {
		id := []byte(m.DedupID)
		if len(id) == 0 { // retries between brokers depend on it
			id = hex.AppendEncode(nil, s.deps.Member.NewID())
		}
		r.Headers = append(r.Headers, batch.Header{Key: headerDedup, Value: id})
	}
	return r
}

func (s *Service) sendTo(sc *host.Scope, site callsite.Site, to forward.Partition, fifo bool, out *outgoing) {
	if fifo {
		s.sendFIFO(sc, to, out)
	} else {
		for i, p := range s.deps.Forwarder.PublishAndWait(sc, site, to, out.records...) {
			out.results[i].Offset, out.results[i].Err = p.Offset, translate(p.Err)
		}
	}
	s.countSent(to, out)
}

// countSent gives the stored messages their ids.
func (s *Service) countSent(to forward.Partition, out *outgoing) {
	for _, sent := range out.results {
		if sent.Err == nil {
			sent.ID = idAt(to, sent.Offset)
			s.Counters.Sent.Add(1)
		}
	}
}

// sendDelayed stores some messages for a plain topic in the delay topic. Its readers could not all skip them until they
// are due.
func (s *Service) sendDelayed(sc *host.Scope, t *replica.Topic, indexes []int, messages []Message, results []Sent) {
	if len(indexes) == 0 {
		return
	}
	now, name := s.wall(), s.leader.delayTopicOf(s.Namespace(t.Name))
	err := s.deps.Admin.EnsureInternalTopic(sc, name)
	delays := s.deps.Topics.Live(name)
	if err != nil || delays == nil {
		err = replica.Explain(forward.ErrUnavailable, fmt.Sprintf("waiting for the topic %s: %v", name, err))
	}
	for _, i := range indexes {
		results[i].Err = cmp.Or(err, errBehindFailure) // until it is tried
	}
	if err != nil {
		return
	}
	_ = fanout.Each(sc, s.h, len(indexes), callsAtOnce, func(sc *host.Scope, n int) error {
		m, sent := &messages[indexes[n]], &results[indexes[n]]
		delay, id := atLeastMs(*m.Delay), MessageID(s.deps.Member.NewID())
		home := forward.Partition{Topic: t.ID, Index: sent.Partition}
		r := batch.Record{Key: m.Key, Value: m.Body, Headers: append(slices.Clip(m.Headers),
			batch.Header{Key: headerID, Value: hex.AppendEncode(nil, id[:])}, newNumberHeader(headerSent, now),
			newNumberHeader(headerDue, now+delay),
			batch.Header{Key: headerTarget, Value: hex.AppendEncode(nil, partitionBytes(home))})}
		if sent.Err = checkForLater(t, &r); sent.Err != nil {
			return nil
		}
		if sizeOf(&r) > topicconfig.EarlyBatchMax && !s.hasDeliveryLevel() {
			sent.Err = replica.Explain(batch.ErrTooLarge, "a delayed message has at most 3 MiB below feature level 7")
			return nil
		}
		to := forward.Partition{Topic: delays.ID, Index: delayLevel(delay)}
		sent.Err = translate(s.deps.Forwarder.PublishAndWait(sc, callsite.AppendDelayed, to, r)[0].Err)
		if sent.Err == nil {
			sent.ID = id
			s.Counters.Sent.Add(1)
		}
		return nil
	})
}

// checkForLater refuses now what a topic would refuse when the record is due and its sender is gone.
func checkForLater(t *replica.Topic, r *batch.Record) error {
	switch config := t.Config(); {
	case sizeOf(r) > config.MaxBatchBytes:
		return replica.Explain(batch.ErrTooLarge,
			fmt.Sprintf("the message takes %d bytes; the topic's max.message.bytes is %d", sizeOf(r), config.MaxBatchBytes))
	case config.Compact && r.Key == nil:
		return invalid("the topic %s is compacted, so its messages need a key", t.Name)
	}
	return nil
}

// sendFIFO stops at the first failure, so that no message overtakes one that its client will send again.
func (s *Service) sendFIFO(sc *host.Scope, to forward.Partition, out *outgoing) {
	for records, results := out.records, out.results; len(records) > 0; {
		n := 1
		for size := sizeOf(&records[0]); n < len(records) && size+sizeOf(&records[n]) <= fifoBatchBytes; n++ {
			size += sizeOf(&records[n])
		}
		got, err := s.call(sc, request{op: opSendFIFO, topic: to.Topic, records: records[:n]}, to.Index)
		if errors.Is(err, ErrLimit) { // it ends by itself, so clients should retry
			err = replica.Explain(forward.ErrUnavailable, err.Error())
		}
		if err == nil && len(got.sent) != n {
			err = replica.Explain(replica.ErrUnknownOutcome, errMalformed.Error())
		}
		for i, sent := range results[:n] {
			sent.Err = err
			if err == nil {
				sent.Offset, sent.Duplicate = got.sent[i].Offset, got.sent[i].Duplicate
			}
		}
		if err != nil {
			return
		}
		records, results = records[n:], results[n:]
	}
}
