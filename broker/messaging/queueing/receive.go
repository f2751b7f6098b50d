package queueing

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

// This file has the consumer's side of a queue, as the client's broker serves it: each call goes to the leaders of the
// queue's partitions. A receive leases messages, which hides them from other consumers for a time. To settle a message
// is to end or change its lease, and to accept it is to acknowledge it, which removes it from the queue.

// receiveBytesMax bounds the messages of one receive or peek. The first message may exceed it.
const receiveBytesMax = 4 << 20

// Receive leases messages, and returns once the leases are durable. If no message is visible, it waits for one. It
// returns no messages when the wait is over or the broker begins to shut down. If one of the queue's limits kept the
// last attempt from finding messages, the error is then ErrOverLimit.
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
		// If the queue had been deleted and created anew before this call, the receive starts again on the new queue.
		if first && s.cluster.Replaced(sc, t, err) {
			return s.Receive(sc, q, want)
		}
		// ErrOverLimit does not end the wait, because other consumers may settle their messages meanwhile.
		if len(deliveries) > 0 || err != nil && !errors.Is(err, queuedef.ErrOverLimit) {
			return deliveries, err
		}
		if !s.longPolls.await(sc, r, op, until) {
			return nil, cmp.Or(sc.Err(), err)
		}
	}
}

// Await waits until a Receive is worth trying, and then returns true. That includes a Receive that would report an
// error. Await returns false at the time until, or when the broker begins to shut down. It leases nothing, so unlike a
// Receive it can be canceled without hiding a message.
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

// Peek returns up to limit of the messages that Receive would return, without leasing them.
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

// collect asks the queue's leaders one after another, and returns the messages of the first that has some. It skips a
// leader that is unavailable, and fails for that reason only if all leaders are. If no leader has messages and one of
// them has reached a limit, the error is ErrOverLimit.
func (s *Service) collect(sc *host.Scope, r queuerpc.Target, ask askFunc) ([]queuedef.Delivery, error) {
	groups := s.cluster.ByLeader(r.Topic)
	var last, overLimit error // the errors of the last unavailable leader, and of the first that is at a limit
	answered := false
	for _, partitions := range groups {
		got, err := ask(sc, partitions, len(groups) > 1)
		switch {
		case err == nil && len(got.Deliveries) > 0:
			for i := range got.Deliveries {
				got.Deliveries[i].Topic = r.Topic // the reply leaves the topic out of the receipts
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

// askLeader makes one call to a leader. If the queue has several leaders, it gives up after LeaderTimeout, so that a
// silent leader does not keep the client from the messages of the others.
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

// askAdmitted is askLeader for a receive, and keeps large messages within this broker's memory. A leader on another
// broker withholds a large message: it replies with only the message's size. askAdmitted then reserves that much
// memory, and asks again. If it cannot get the memory in time, it returns no messages.
func (s *Service) askAdmitted(
	sc *host.Scope, to queuerpc.Target, op queuerpc.Receive, partitions []int32, oneOfSeveral bool,
) (queuerpc.ReceiveReply, error) {
	s.cluster.LimitSize(&op.Size, to.Topic, partitions[0])
	got, err := s.askLeader(sc, to, op, partitions, oneOfSeveral)
	// This is a loop because another consumer may take the message meanwhile, and the next one may be larger.
	for err == nil && got.Withheld > 0 {
		hold := s.cluster.AdmitWithheld(sc, &op.Size, to.Topic, got.Withheld, op.Max)
		if hold == nil {
			return got, sc.Err()
		}
		got, err = s.askLeader(sc, to, op, partitions, oneOfSeveral)
		hold.Release()
	}
	return got, err
}

// Settle applies acknowledgements, in order within each partition. It returns an error for each, which is nil if the
// effect of that acknowledgement is durable. If the second result is an error, none was applied.
func (s *Service) Settle(sc *host.Scope, q queuedef.Queue, acks []queuedef.Ack) ([]error, error) {
	if len(acks) > queuedef.BatchMax {
		return nil, queuedef.Invalid("a batch has at most %d acknowledgements", queuedef.BatchMax)
	}
	t, r, err := s.cluster.Address(sc, q)
	if err == nil && slices.ContainsFunc(acks, func(a queuedef.Ack) bool { return !a.IsOf(t) }) {
		// A receipt names a topic or a partition that this broker does not know, perhaps because it was just created.
		if err = s.cluster.CatchUp(sc); err == nil {
			t, r, err = s.cluster.Address(sc, q)
		}
	}
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(acks))
	byPartition := map[int32][]int{} // indexes into acks
	for i, a := range acks {
		if errs[i] = a.Check(q.Name, t); errs[i] == nil {
			byPartition[a.Partition] = append(byPartition[a.Partition], i)
			errs[i] = forward.ErrUnavailable // the outcome if the call is never made
		}
	}
	partitions := slices.Sorted(maps.Keys(byPartition))
	_ = fanout.Each(sc, s.cluster.Host, len(partitions), cluster.CallsAtOnce, func(sc *host.Scope, n int) error {
		indexes := byPartition[partitions[n]]
		var op queuerpc.Settle
		for _, i := range indexes {
			op.Acks = append(op.Acks, acks[i])
		}
		for k, err := range s.cluster.Settle(sc, r, op, partitions[n]) {
			errs[indexes[k]] = err
		}
		return nil
	})
	return errs, nil
}

// Stats asks the leaders of a queue how many messages are visible, in flight and delayed.
func (s *Service) Stats(sc *host.Scope, q queuedef.Queue) (queuedef.Stats, error) {
	return s.count(sc, q, queuerpc.Stats{})
}

// CountVisible returns Stats.Visible at a cost that does not grow with the backlog. It reads no messages ahead, so it
// may count delayed ones as visible.
func (s *Service) CountVisible(sc *host.Scope, q queuedef.Queue) (int64, error) {
	stats, err := s.count(sc, q, queuerpc.CountVisible{})
	return stats.Visible, err
}

// count runs op at every partition of a queue, and adds up the replies.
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

// Purge removes from a queue every message whose send was confirmed before the call, as if it had been acknowledged.
func (s *Service) Purge(sc *host.Scope, q queuedef.Queue) error {
	return s.purge(sc, q, func(end int64) queuerpc.Returning[queuerpc.Done] { return queuerpc.Purge{End: end} })
}

// PurgeUnleased is Purge, but spares the messages that a consumer has leased or holds, and the dead letters that have
// yet to move.
func (s *Service) PurgeUnleased(sc *host.Scope, q queuedef.Queue) error {
	return s.purge(sc, q, func(end int64) queuerpc.Returning[queuerpc.Done] { return queuerpc.PurgeUnleased{End: end} })
}

// purge reads the end offset of each partition, and sends the leader the operation that below makes for that offset.
// The request names the offset so that a retry which arrives late removes no newer messages.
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
