package queueing

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/queueing/cluster"
	"github.com/weirmq/weir/broker/internal/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/queueing/queuerpc"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
)

const receiveBytesMax = 4 << 20

// Receive leases messages, and returns once the leases are durable. It returns none when the wait is over or the broker
// drains, with ErrOverLimit if that is why.
func (s *Service) Receive(sc *host.Scope, q queuedef.Queue, want queuedef.Receive) ([]queuedef.Delivery, error) {
	t, r, err := s.cluster.Address(sc, q)
	if err != nil {
		return nil, err
	}
	defaults := queuedef.InfoOf(t.Name, t.ID, queuedef.QueueOf(t))
	lease := *cmp.Or(want.Lease, &defaults.Lease)
	wait := *cmp.Or(want.Wait, &defaults.Wait)
	err = cmp.Or(checkMax(want.Max), queuedef.CheckDuration("lease", lease, queuedef.LeaseMax),
		queuedef.CheckDuration("wait", wait, queuedef.WaitMax))
	if err != nil {
		return nil, err
	}
	op := queuerpc.Receive{
		Max: want.Max, Size: queuerpc.Size{MaxBytes: receiveBytesMax}, LeaseMs: queuedef.AtLeastMs(lease),
	}
	r.Consumer.OnePerKey = want.OnePerKey
	if want.MaxBytes > 0 {
		op.Size.MaxBytes = min(want.MaxBytes, receiveBytesMax)
	}
	ask := func(sc *host.Scope, partitions []int32, oneOfSeveral bool) (queuerpc.ReceiveReply, error) {
		return s.askAdmitted(sc, r, op, partitions, oneOfSeveral)
	}
	until := s.cluster.Now().Add(wait)
	for first := true; ; first = false {
		deliveries, err := s.collect(sc, r, ask)
		if first && s.cluster.Replaced(sc, t, err) {
			return s.Receive(sc, q, want)
		}
		if len(deliveries) > 0 || err != nil && !errors.Is(err, queuedef.ErrOverLimit) {
			return deliveries, err
		}
		if !s.longPolls.await(sc, r, op, until) {
			return nil, cmp.Or(sc.Err(), err)
		}
	}
}

// Await reports whether a Receive is worth trying, as soon as it is, and false at until. It leases nothing, so unlike
// a Receive it can be canceled without hiding a message.
func (s *Service) Await(sc *host.Scope, q queuedef.Queue, until host.Time) bool {
	_, r, err := s.cluster.Address(sc, q)
	return err != nil || s.longPolls.await(sc, r, queuerpc.Receive{}, until)
}

func checkMax(n int) error {
	if n < 1 || n > queuedef.BatchMax {
		return queuedef.Invalid("a call returns 1 to %d messages, not %d", queuedef.BatchMax, n)
	}
	return nil
}

// Peek returns up to limit messages that Receive would, without leasing them.
func (s *Service) Peek(sc *host.Scope, q queuedef.Queue, limit int) ([]queuedef.Delivery, error) {
	t, r, err := s.cluster.Address(sc, q)
	if err := cmp.Or(err, checkMax(limit)); err != nil {
		return nil, err
	}
	op := queuerpc.Peek{Max: limit, MaxBytes: receiveBytesMax}
	ask := func(sc *host.Scope, partitions []int32, oneOfSeveral bool) (queuerpc.ReceiveReply, error) {
		return s.askLeader(sc, r, op, partitions, oneOfSeveral)
	}
	deliveries, err := s.collect(sc, r, ask)
	if s.cluster.Replaced(sc, t, err) {
		return s.Peek(sc, q, limit)
	}
	return deliveries, err
}

// collect returns the messages of the first leader that has some. A leader that is unavailable fails the call only if
// all are.
func (s *Service) collect(sc *host.Scope, r queuerpc.Target, ask askFunc) ([]queuedef.Delivery, error) {
	groups := s.cluster.ByLeader(r.Topic)
	var last, overLimit error
	answered := false
	for _, partitions := range groups {
		got, err := ask(sc, partitions, len(groups) > 1)
		switch {
		case err == nil && len(got.Deliveries) > 0:
			for i := range got.Deliveries {
				got.Deliveries[i].Topic = r.Topic
			}
			return got.Deliveries, nil
		case err == nil:
			answered = true
			overLimit = cmp.Or(overLimit, queuedef.LimitError(got.Limit))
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

// askFunc asks one leader for the messages of its partitions. oneOfSeveral says that the queue has further leaders.
type askFunc func(sc *host.Scope, partitions []int32, oneOfSeveral bool) (queuerpc.ReceiveReply, error)

// askLeader gives up early on one of several leaders, so that a silent one does not hide the messages of the others.
func (s *Service) askLeader(
	sc *host.Scope, to queuerpc.Target, op queuerpc.Returning[queuerpc.ReceiveReply],
	partitions []int32, oneOfSeveral bool,
) (queuerpc.ReceiveReply, error) {
	if oneOfSeveral {
		var cancel func()
		sc, cancel = sc.Child(s.cluster.Now().Add(queuerpc.LeaderTimeout))
		defer cancel()
	}
	return cluster.Call(sc, s.cluster, to, op, partitions...)
}

// askAdmitted is askLeader that asks again for a withheld message. Without memory for that it returns no messages.
func (s *Service) askAdmitted(
	sc *host.Scope, to queuerpc.Target, op queuerpc.Receive, partitions []int32, oneOfSeveral bool,
) (queuerpc.ReceiveReply, error) {
	s.cluster.LimitSize(&op.Size, to.Topic, partitions[0])
	got, err := s.askLeader(sc, to, op, partitions, oneOfSeveral)
	for err == nil && got.Withheld > 0 { // another consumer may take the message, and the next may be larger
		hold := s.cluster.AdmitWithheld(sc, &op.Size, to.Topic, got.Withheld, op.Max)
		if hold == nil {
			return got, sc.Err()
		}
		got, err = s.askLeader(sc, to, op, partitions, oneOfSeveral)
		hold.Release()
	}
	return got, err
}

// Settle applies acknowledgements in order, and returns an error for each, which is nil once its effect is durable.
func (s *Service) Settle(sc *host.Scope, q queuedef.Queue, acks []queuedef.Ack) ([]error, error) {
	if len(acks) > queuedef.BatchMax {
		return nil, queuedef.Invalid("a batch has at most %d acknowledgements", queuedef.BatchMax)
	}
	t, r, err := s.cluster.Address(sc, q)
	if err == nil && slices.ContainsFunc(acks, func(a queuedef.Ack) bool { return !a.IsOf(t) }) {
		if err = s.cluster.CatchUp(sc); err == nil { // the queue or the partition may be a moment old
			t, r, err = s.cluster.Address(sc, q)
		}
	}
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(acks))
	byPartition := map[int32][]int{}
	for i, a := range acks {
		if errs[i] = a.Check(q.Name, t); errs[i] == nil {
			byPartition[a.Partition] = append(byPartition[a.Partition], i)
			errs[i] = forward.ErrUnavailable // until it is tried
		}
	}
	partitions := slices.Sorted(maps.Keys(byPartition))
	_ = fanout.Each(sc, s.cluster.Host, len(partitions), cluster.CallsAtOnce, func(sc *host.Scope, n int) error {
		indexes := byPartition[partitions[n]]
		var op queuerpc.Settle
		for _, i := range indexes {
			op.Acks = append(op.Acks, acks[i])
		}
		got, err := cluster.Call(sc, s.cluster, r, op, partitions[n])
		for k, i := range indexes {
			errs[i] = err
			if err == nil {
				errs[i] = got.Err(k)
			}
		}
		return nil
	})
	return errs, nil
}

// Stats asks the leaders of a queue for its numbers.
func (s *Service) Stats(sc *host.Scope, q queuedef.Queue) (queuedef.Stats, error) {
	return s.count(sc, q, queuerpc.Stats{})
}

// CountVisible is Stats.Visible at a cost that does not grow with the backlog. It may include delayed messages.
func (s *Service) CountVisible(sc *host.Scope, q queuedef.Queue) (int64, error) {
	stats, err := s.count(sc, q, queuerpc.CountVisible{})
	return stats.Visible, err
}

// count sums the numbers of all partitions.
func (s *Service) count(
	sc *host.Scope, q queuedef.Queue, op queuerpc.Returning[queuerpc.StatsReply],
) (sum queuedef.Stats, _ error) {
	ask := func(sc *host.Scope, to queuerpc.Target, n int32) (queuerpc.StatsReply, error) {
		return cluster.Call(sc, s.cluster, to, op, n)
	}
	replies, err := onEachPartition(sc, s, q, ask)
	if errors.Is(err, replica.ErrUnknownOutcome) {
		err = replica.Explain(forward.ErrUnavailable, "the queue's leader did not respond")
	}
	if err != nil {
		return queuedef.Stats{}, err
	}
	for _, r := range replies {
		sum.Visible += r.Stats.Visible
		sum.InFlight += r.Stats.InFlight
		sum.Delayed += r.Stats.Delayed
	}
	return sum, nil
}

// Purge accepts every message that was confirmed before.
func (s *Service) Purge(sc *host.Scope, q queuedef.Queue) error {
	return s.purge(sc, q, func(end int64) queuerpc.Returning[queuerpc.Done] { return queuerpc.Purge{End: end} })
}

// PurgeUnleased is Purge for the messages that no consumer holds.
func (s *Service) PurgeUnleased(sc *host.Scope, q queuedef.Queue) error {
	return s.purge(sc, q, func(end int64) queuerpc.Returning[queuerpc.Done] { return queuerpc.PurgeUnleased{End: end} })
}

// purge names the end of each log in its request, so that a repetition which arrives late takes no later messages.
func (s *Service) purge(
	sc *host.Scope, q queuedef.Queue, below func(end int64) queuerpc.Returning[queuerpc.Done],
) error {
	purged, err := onEachPartition(sc, s, q, func(sc *host.Scope, to queuerpc.Target, n int32) (bool, error) {
		_, end, err := s.cluster.Forwarder.Offsets(sc, forward.Partition{Topic: to.Topic, Index: n})
		if err != nil {
			return false, cluster.Translate(err)
		}
		_, err = cluster.Call(sc, s.cluster, to, below(end), n)
		return err == nil, err
	})
	if err != nil && slices.Contains(purged, true) {
		return replica.Explain(replica.ErrUnknownOutcome, "only some partitions were purged: "+err.Error())
	}
	return err
}

// onEachPartition runs call for all partitions of a queue at once, and returns the results by partition. It starts
// again if the queue turns out to have been deleted and created anew.
func onEachPartition[R any](
	sc *host.Scope, s *Service, q queuedef.Queue,
	call func(sc *host.Scope, to queuerpc.Target, partition int32) (R, error),
) ([]R, error) {
	t, to, err := s.cluster.Address(sc, q)
	if err != nil {
		return nil, err
	}
	results := make([]R, len(t.Partitions))
	err = fanout.Each(sc, s.cluster.Host, len(results), cluster.CallsAtOnce, func(sc *host.Scope, n int) (err error) {
		results[n], err = call(sc, to, int32(n))
		return err
	})
	if s.cluster.Replaced(sc, t, err) {
		return onEachPartition(sc, s, q, call)
	}
	return results, err
}
