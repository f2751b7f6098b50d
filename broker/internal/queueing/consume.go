package queueing

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/metadata"
)

const (
	receiveBytesMax = 4 << 20
	// groupBytesMax bounds a group's name and its filter each, at the longest string of MQTT.
	groupBytesMax = 1<<16 - 1
	// leaderTimeout is how long a receive waits for one of several leaders before it tries the next.
	leaderTimeout = 6 * time.Second
)

// address returns the topic of a queue, and a request for it.
func (s *Service) address(sc *host.Scope, q Queue, op operation) (*replica.Topic, request, error) {
	t, err := s.find(sc, q.Name)
	switch {
	case err != nil:
		return nil, request{}, err
	case q.ID != metadata.UUID{} && q.ID != t.ID:
		return nil, request{}, notFound("queue", q.Name)
	case q.Group == "" && q.Filter == Filter{} && !q.Consumer:
		return t, request{op: op, topic: t.ID, rules: q.Rules}, nil
	case q.Group == "":
		err = invalid("a filter or a consumer group needs the group's name")
	case len(q.Group) > groupBytesMax || len(q.Filter.Expression) > groupBytesMax:
		err = invalid("a group's name and its filter have at most %d bytes each", groupBytesMax)
	case t.Config().Queue.Declared():
		err = invalid("%s is a queue, which deletes what its own consumers accept; groups need a Kafka topic", t.Name)
	}
	return t, request{
		op: op, topic: t.ID, group: q.storedName(), filter: q.Filter, consumer: s.rulesOf(q), rules: q.Rules,
	}, err
}

// groupHashBytes begin the stored name of a group. The start of its own name follows, for monitoring.
const groupHashBytes = 16

func (q Queue) storedName() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", q.Group, q.Filter.Kind, q.Filter.Expression))
	if q.Consumer {
		sum = sha256.Sum256(fmt.Appendf(nil, "%q", q.Group))
	}
	return fmt.Sprintf("%s%.100s", sum[:groupHashBytes], q.Group)
}

// replaced reports whether a call has failed only because this broker did not know yet that its queue was deleted and
// created anew. It knows now, so the call can be repeated.
func (s *Service) replaced(sc *host.Scope, t *replica.Topic, err error) bool {
	if t == nil || !errors.Is(err, ErrNotFound) || s.catchUp(sc) != nil {
		return false
	}
	now := s.deps.Topics.Live(t.Name)
	return now != nil && now.ID != t.ID
}

func (op operation) site() callsite.Site {
	switch op {
	case opReceive:
		return callsite.QueueReceive
	case opAwait, opCallBack:
		return callsite.QueueAwait
	case opSettle:
		return callsite.QueueSettle
	case opPurge, opPurgeUnleased:
		return callsite.QueuePurge
	case opSendFIFO:
		return callsite.QueueSendFIFO
	case opUse:
		return callsite.QueueUse
	case opMoveDeadLetters:
		return callsite.QueueMoveDead
	case opSync:
		return callsite.QueueSync
	case opReset:
		return callsite.QueueReset
	case opAdmit:
		return callsite.QueueAdmit
	default:
		return callsite.QueueInspect
	}
}

// call runs a request at the leader of the first of partitions. An operation may be repeated: at worst a receive
// leaves a lease that nobody holds. Only an Ack.Return may not, because the next delivery gets its receipt.
func (s *Service) call(sc *host.Scope, r request, partitions ...int32) (*response, error) {
	r.partitions, r.extended = partitions, s.hasDeliveryLevel()
	call := forward.Request{
		To: forward.Partition{Topic: r.topic, Index: partitions[0]}, Endpoint: s.operate, Body: r.encode(),
		Site: r.op.site(), Idempotent: !slices.ContainsFunc(r.acks, func(a Ack) bool { return a.Return }),
	}
	if r.op == opAwait {
		call.Endpoint, call.Wait = s.poll, time.Duration(r.waitMs)*time.Millisecond
	}
	body, err := s.deps.Forwarder.Call(sc, call)
	if err != nil {
		return nil, translate(err)
	}
	got, err := decodeResponse(body)
	if err != nil {
		return nil, replica.Explain(replica.ErrUnknownOutcome, err.Error())
	}
	return got, nil
}

// byLeader groups the partitions that can be served. It begins anywhere, so that none is starved by another's backlog.
func (s *Service) byLeader(r *request) [][]int32 {
	t := s.deps.Topics.ByID(r.topic)
	if t == nil || len(t.Partitions) == 1 {
		return [][]int32{{0}}
	}
	var groups [][]int32
	places := map[int32]int{}
	first := s.pick(len(t.Partitions))
	for i := range t.Partitions {
		n := (first + i) % len(t.Partitions)
		ref := &t.Partitions[n]
		if ref.Leader < 0 || ref.Offline != "" {
			continue
		}
		if _, known := places[ref.Leader]; !known {
			places[ref.Leader], groups = len(groups), append(groups, nil)
		}
		groups[places[ref.Leader]] = append(groups[places[ref.Leader]], int32(n))
	}
	if len(groups) == 0 { // the call waits for a leader, or says why there is none
		return [][]int32{{int32(first)}}
	}
	return groups
}

// Receive leases messages, and returns once the leases are durable. It returns none when the wait is over or the broker
// drains, with ErrOverLimit if that is why.
func (s *Service) Receive(sc *host.Scope, q Queue, want Receive) ([]Delivery, error) {
	t, r, err := s.address(sc, q, opReceive)
	if err != nil {
		return nil, err
	}
	defaults := infoOf(t.Name, t.ID, queueOf(t))
	lease, wait := *cmp.Or(want.Lease, &defaults.Lease), *cmp.Or(want.Wait, &defaults.Wait)
	err = cmp.Or(checkMax(want.Max), checkDuration("lease", lease, LeaseMax), checkDuration("wait", wait, WaitMax))
	if err != nil {
		return nil, err
	}
	r.max, r.maxBytes, r.leaseMs = want.Max, receiveBytesMax, atLeastMs(lease)
	r.consumer.onePerKey = want.OnePerKey
	if want.MaxBytes > 0 {
		r.maxBytes = min(want.MaxBytes, receiveBytesMax)
	}
	for until, first := s.h.Now().Add(wait), true; ; first = false {
		deliveries, err := s.collect(sc, r)
		if first && s.replaced(sc, t, err) {
			return s.Receive(sc, q, want)
		}
		if len(deliveries) > 0 || err != nil && !errors.Is(err, ErrOverLimit) {
			return deliveries, err
		}
		if !s.turns.await(sc, r, until) {
			return nil, cmp.Or(sc.Err(), err)
		}
	}
}

// Await reports whether a Receive is worth trying, as soon as it is, and false at until. It leases nothing, so unlike
// a Receive it can be canceled without hiding a message.
func (s *Service) Await(sc *host.Scope, q Queue, until host.Time) bool {
	_, r, err := s.address(sc, q, opAwait)
	return err != nil || s.turns.await(sc, r, until)
}

func checkMax(n int) error {
	if n < 1 || n > BatchMax {
		return invalid("a call returns 1 to %d messages, not %d", BatchMax, n)
	}
	return nil
}

// Peek returns up to limit messages that Receive would, without leasing them.
func (s *Service) Peek(sc *host.Scope, q Queue, limit int) ([]Delivery, error) {
	t, r, err := s.address(sc, q, opPeek)
	if err := cmp.Or(err, checkMax(limit)); err != nil {
		return nil, err
	}
	r.max, r.maxBytes = limit, receiveBytesMax
	deliveries, err := s.collect(sc, r)
	if s.replaced(sc, t, err) {
		return s.Peek(sc, q, limit)
	}
	return deliveries, err
}

// collect returns the messages of the first leader that has some. A leader that is unavailable fails the call only if
// all are.
func (s *Service) collect(sc *host.Scope, r request) ([]Delivery, error) {
	groups := s.byLeader(&r)
	var last, overLimit error
	answered := false
	for _, partitions := range groups {
		got, err := s.askAdmitted(sc, r, partitions, len(groups) > 1)
		switch {
		case err == nil && len(got.deliveries) > 0:
			for i := range got.deliveries {
				got.deliveries[i].Topic = r.topic
			}
			return got.deliveries, nil
		case err == nil:
			answered, overLimit = true, cmp.Or(overLimit, limitError(got.limit))
		case sc.Err() != nil:
			return nil, sc.Err()
		case errors.Is(err, replica.ErrUnknownOutcome), errors.Is(err, forward.ErrUnavailable):
			last = replica.Explain(forward.ErrUnavailable, err.Error())
		default:
			return nil, err
		}
	}
	if answered {
		return nil, overLimit
	}
	return nil, last
}

func (s *Service) askLeader(sc *host.Scope, r request, partitions []int32, oneOfSeveral bool) (*response, error) {
	if oneOfSeveral {
		var cancel func()
		sc, cancel = sc.Child(s.h.Now().Add(leaderTimeout))
		defer cancel()
	}
	return s.call(sc, r, partitions...)
}

// Settle applies acknowledgements in order, and returns an error for each, which is nil once its effect is durable.
func (s *Service) Settle(sc *host.Scope, q Queue, acks []Ack) ([]error, error) {
	if len(acks) > BatchMax {
		return nil, invalid("a batch has at most %d acknowledgements", BatchMax)
	}
	t, r, err := s.address(sc, q, opSettle)
	if err == nil && slices.ContainsFunc(acks, func(a Ack) bool { return !a.isOf(t) }) {
		if err = s.catchUp(sc); err == nil { // the queue or the partition may be a moment old
			t, r, err = s.address(sc, q, opSettle)
		}
	}
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(acks))
	byPartition := map[int32][]int{}
	for i, a := range acks {
		if errs[i] = a.check(q.Name, t); errs[i] == nil {
			byPartition[a.Partition] = append(byPartition[a.Partition], i)
			errs[i] = forward.ErrUnavailable // until it is tried
		}
	}
	partitions := slices.Sorted(maps.Keys(byPartition))
	_ = fanout.Each(sc, s.h, len(partitions), callsAtOnce, func(sc *host.Scope, n int) error {
		r, indexes := r, byPartition[partitions[n]]
		for _, i := range indexes {
			r.acks = append(r.acks, acks[i])
		}
		got, err := s.call(sc, r, partitions[n])
		for k, i := range indexes {
			errs[i] = err
			if err == nil {
				errs[i] = got.outcome(k)
			}
		}
		return nil
	})
	return errs, nil
}

func (r Receipt) isOf(t *replica.Topic) bool { return r.Topic == t.ID && t.Has(r.Partition) }

func (a Ack) check(name string, t *replica.Topic) error {
	if !a.isOf(t) {
		return replica.Explain(ErrReceipt, fmt.Sprintf("the receipt is of no delivery from the queue %.260q", name))
	}
	return checkDuration("lease", a.Hide, LeaseMax)
}

// outcome returns the error of an acknowledgement.
func (r *response) outcome(i int) error {
	if i >= len(r.verdicts) || r.verdicts[i] > notInFlight {
		return replica.Explain(replica.ErrUnknownOutcome, errMalformed.Error())
	}
	return [...]error{settled: nil, badReceipt: ErrReceipt, notInFlight: ErrNotInFlight}[r.verdicts[i]]
}

// everywhere runs an operation for each partition of a queue.
func (s *Service) everywhere(sc *host.Scope, q Queue, op operation) ([]*response, error) {
	t, r, err := s.address(sc, q, op)
	if err != nil {
		return nil, err
	}
	responses := make([]*response, len(t.Partitions))
	err = fanout.Each(sc, s.h, len(responses), callsAtOnce, func(sc *host.Scope, n int) (err error) {
		r := r
		if op == opPurge || op == opPurgeUnleased { // a repetition that arrives late must not take later messages
			if _, r.end, err = s.deps.Forwarder.Offsets(sc, forward.Partition{Topic: t.ID, Index: int32(n)}); err != nil {
				return translate(err)
			}
		}
		responses[n], err = s.call(sc, r, int32(n))
		return err
	})
	if s.replaced(sc, t, err) {
		return s.everywhere(sc, q, op)
	}
	return responses, err
}

// Stats asks the leaders of a queue for its numbers.
func (s *Service) Stats(sc *host.Scope, q Queue) (Stats, error) {
	return sumStats(s.everywhere(sc, q, opStats))
}

// CountVisible is Stats.Visible at a cost that does not grow with the backlog. It may include delayed messages.
func (s *Service) CountVisible(sc *host.Scope, q Queue) (int64, error) {
	stats, err := sumStats(s.everywhere(sc, q, opCountVisible))
	return stats.Visible, err
}

func sumStats(responses []*response, err error) (sum Stats, _ error) {
	if errors.Is(err, replica.ErrUnknownOutcome) {
		err = replica.Explain(forward.ErrUnavailable, "the queue's leader did not respond")
	}
	if err != nil {
		return Stats{}, err
	}
	for _, r := range responses {
		sum.Visible += r.stats.Visible
		sum.InFlight += r.stats.InFlight
		sum.Delayed += r.stats.Delayed
	}
	return sum, nil
}

// Purge accepts every message that was confirmed before.
func (s *Service) Purge(sc *host.Scope, q Queue) error { return s.purge(sc, q, opPurge) }

// PurgeUnleased is Purge for the messages that no consumer holds.
func (s *Service) PurgeUnleased(sc *host.Scope, q Queue) error {
	return s.purge(sc, q, opPurgeUnleased)
}

func (s *Service) purge(sc *host.Scope, q Queue, op operation) error {
	responses, err := s.everywhere(sc, q, op)
	if err != nil && slices.ContainsFunc(responses, func(r *response) bool { return r != nil }) {
		return replica.Explain(replica.ErrUnknownOutcome, "only some partitions were purged: "+err.Error())
	}
	return err
}
