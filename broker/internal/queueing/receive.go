package queueing

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
)

const (
	receiveBytesMax = 4 << 20
)

// Receive leases messages, and returns once the leases are durable. It returns none when the wait is over or the broker
// drains, with ErrOverLimit if that is why.
func (s *Service) Receive(sc *host.Scope, q Queue, want Receive) ([]Delivery, error) {
	t, r, err := s.cluster.address(sc, q)
	if err != nil {
		return nil, err
	}
	defaults := infoOf(t.Name, t.ID, queueOf(t))
	lease, wait := *cmp.Or(want.Lease, &defaults.Lease), *cmp.Or(want.Wait, &defaults.Wait)
	err = cmp.Or(checkMax(want.Max), checkDuration("lease", lease, LeaseMax), checkDuration("wait", wait, WaitMax))
	if err != nil {
		return nil, err
	}
	op := rpcReceive{Max: want.Max, Size: rpcSize{MaxBytes: receiveBytesMax}, LeaseMs: atLeastMs(lease)}
	r.Consumer.onePerKey = want.OnePerKey
	if want.MaxBytes > 0 {
		op.Size.MaxBytes = min(want.MaxBytes, receiveBytesMax)
	}
	ask := func(sc *host.Scope, partitions []int32, oneOfSeveral bool) (rpcReceiveReply, error) {
		return s.askAdmitted(sc, r, op, partitions, oneOfSeveral)
	}
	for until, first := s.cluster.Now().Add(wait), true; ; first = false {
		deliveries, err := s.collect(sc, r, ask)
		if first && s.cluster.replaced(sc, t, err) {
			return s.Receive(sc, q, want)
		}
		if len(deliveries) > 0 || err != nil && !errors.Is(err, ErrOverLimit) {
			return deliveries, err
		}
		if !s.longPolls.await(sc, r, op, until) {
			return nil, cmp.Or(sc.Err(), err)
		}
	}
}

// Await reports whether a Receive is worth trying, as soon as it is, and false at until. It leases nothing, so unlike
// a Receive it can be canceled without hiding a message.
func (s *Service) Await(sc *host.Scope, q Queue, until host.Time) bool {
	_, r, err := s.cluster.address(sc, q)
	return err != nil || s.longPolls.await(sc, r, rpcReceive{}, until)
}

func checkMax(n int) error {
	if n < 1 || n > BatchMax {
		return invalid("a call returns 1 to %d messages, not %d", BatchMax, n)
	}
	return nil
}

// Peek returns up to limit messages that Receive would, without leasing them.
func (s *Service) Peek(sc *host.Scope, q Queue, limit int) ([]Delivery, error) {
	t, r, err := s.cluster.address(sc, q)
	if err := cmp.Or(err, checkMax(limit)); err != nil {
		return nil, err
	}
	op := rpcPeek{Max: limit, MaxBytes: receiveBytesMax}
	ask := func(sc *host.Scope, partitions []int32, oneOfSeveral bool) (rpcReceiveReply, error) {
		return s.askLeader(sc, r, op, partitions, oneOfSeveral)
	}
	deliveries, err := s.collect(sc, r, ask)
	if s.cluster.replaced(sc, t, err) {
		return s.Peek(sc, q, limit)
	}
	return deliveries, err
}

// collect returns the messages of the first leader that has some. A leader that is unavailable fails the call only if
// all are.
func (s *Service) collect(sc *host.Scope, r rpcTarget, ask askFunc) ([]Delivery, error) {
	groups := s.cluster.byLeader(r.Topic)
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
			answered, overLimit = true, cmp.Or(overLimit, limitError(got.Limit))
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
type askFunc func(sc *host.Scope, partitions []int32, oneOfSeveral bool) (rpcReceiveReply, error)

// askLeader gives up early on one of several leaders, so that a silent one does not hide the messages of the others.
func (s *Service) askLeader(sc *host.Scope, to rpcTarget, op rpcReturning[rpcReceiveReply], partitions []int32, oneOfSeveral bool) (rpcReceiveReply, error) {
	if oneOfSeveral {
		var cancel func()
		sc, cancel = sc.Child(s.cluster.Now().Add(leaderTimeout))
		defer cancel()
	}
	return callLeader(sc, s.cluster, to, op, partitions...)
}

// askAdmitted is askLeader that asks again for a withheld message. Without memory for that it returns no messages.
func (s *Service) askAdmitted(sc *host.Scope, to rpcTarget, op rpcReceive, partitions []int32, oneOfSeveral bool) (rpcReceiveReply, error) {
	s.cluster.limitSize(&op.Size, to.Topic, partitions[0])
	got, err := s.askLeader(sc, to, op, partitions, oneOfSeveral)
	for err == nil && got.Withheld > 0 { // another consumer may take the message, and the next may be larger
		hold := s.cluster.admitWithheld(sc, &op.Size, to.Topic, got.Withheld, op.Max)
		if hold == nil {
			return got, sc.Err()
		}
		got, err = s.askLeader(sc, to, op, partitions, oneOfSeveral)
		hold.Release()
	}
	return got, err
}

// Settle applies acknowledgements in order, and returns an error for each, which is nil once its effect is durable.
func (s *Service) Settle(sc *host.Scope, q Queue, acks []Ack) ([]error, error) {
	if len(acks) > BatchMax {
		return nil, invalid("a batch has at most %d acknowledgements", BatchMax)
	}
	t, r, err := s.cluster.address(sc, q)
	if err == nil && slices.ContainsFunc(acks, func(a Ack) bool { return !a.isOf(t) }) {
		if err = s.cluster.catchUp(sc); err == nil { // the queue or the partition may be a moment old
			t, r, err = s.cluster.address(sc, q)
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
	_ = fanout.Each(sc, s.cluster.Host, len(partitions), callsAtOnce, func(sc *host.Scope, n int) error {
		indexes := byPartition[partitions[n]]
		var op rpcSettle
		for _, i := range indexes {
			op.Acks = append(op.Acks, acks[i])
		}
		got, err := callLeader(sc, s.cluster, r, op, partitions[n])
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
func (s *Service) Stats(sc *host.Scope, q Queue) (Stats, error) { return s.count(sc, q, rpcStats{}) }

// CountVisible is Stats.Visible at a cost that does not grow with the backlog. It may include delayed messages.
func (s *Service) CountVisible(sc *host.Scope, q Queue) (int64, error) {
	stats, err := s.count(sc, q, rpcCountVisible{})
	return stats.Visible, err
}

// count sums the numbers of all partitions.
func (s *Service) count(sc *host.Scope, q Queue, op rpcReturning[rpcStatsReply]) (sum Stats, _ error) {
	replies, err := onEachPartition(sc, s, q, func(sc *host.Scope, to rpcTarget, n int32) (rpcStatsReply, error) {
		return callLeader(sc, s.cluster, to, op, n)
	})
	if errors.Is(err, replica.ErrUnknownOutcome) {
		err = replica.Explain(forward.ErrUnavailable, "the queue's leader did not respond")
	}
	if err != nil {
		return Stats{}, err
	}
	for _, r := range replies {
		sum.Visible += r.Stats.Visible
		sum.InFlight += r.Stats.InFlight
		sum.Delayed += r.Stats.Delayed
	}
	return sum, nil
}

// Purge accepts every message that was confirmed before.
func (s *Service) Purge(sc *host.Scope, q Queue) error {
	return s.purge(sc, q, func(end int64) rpcReturning[rpcDone] { return rpcPurge{End: end} })
}

// PurgeUnleased is Purge for the messages that no consumer holds.
func (s *Service) PurgeUnleased(sc *host.Scope, q Queue) error {
	return s.purge(sc, q, func(end int64) rpcReturning[rpcDone] { return rpcPurgeUnleased{End: end} })
}

// purge names the end of each log in its request, so that a repetition which arrives late takes no later messages.
func (s *Service) purge(sc *host.Scope, q Queue, below func(end int64) rpcReturning[rpcDone]) error {
	purged, err := onEachPartition(sc, s, q, func(sc *host.Scope, to rpcTarget, n int32) (bool, error) {
		_, end, err := s.cluster.Forwarder.Offsets(sc, forward.Partition{Topic: to.Topic, Index: n})
		if err != nil {
			return false, translate(err)
		}
		_, err = callLeader(sc, s.cluster, to, below(end), n)
		return err == nil, err
	})
	if err != nil && slices.Contains(purged, true) {
		return replica.Explain(replica.ErrUnknownOutcome, "only some partitions were purged: "+err.Error())
	}
	return err
}

// onEachPartition runs call for all partitions of a queue at once, and returns the results by partition. It starts
// again if the queue turns out to have been deleted and created anew.
func onEachPartition[R any](sc *host.Scope, s *Service, q Queue, call func(sc *host.Scope, to rpcTarget, partition int32) (R, error)) ([]R, error) {
	t, to, err := s.cluster.address(sc, q)
	if err != nil {
		return nil, err
	}
	results := make([]R, len(t.Partitions))
	err = fanout.Each(sc, s.cluster.Host, len(results), callsAtOnce, func(sc *host.Scope, n int) (err error) {
		results[n], err = call(sc, to, int32(n))
		return err
	})
	if s.cluster.replaced(sc, t, err) {
		return onEachPartition(sc, s, q, call)
	}
	return results, err
}
