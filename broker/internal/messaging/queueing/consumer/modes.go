package consumer

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/host"
)

// deliveryMode is how messages reach the consumers of a Channel. The cluster's feature level decides it, and may rise
// while a channel is open, so callers ask for the mode at each step. Settling needs no mode, because a Receipt says
// whether its message is held or leased.
type deliveryMode interface {
	// get serves Channel.Get.
	get(sc *host.Scope, ch *Channel, q queuedef.Queue) ([]queuedef.Delivery, error)
	// deliver takes one step of Subscription.Start, and reports whether feeds deliver from now on.
	deliver(sc *host.Scope, sub *Subscription) (fed bool, _ error)
	// announce serves Subscription.Announce.
	announce(sc *host.Scope, sub *Subscription)
}

func (m *Manager) mode() deliveryMode {
	if m.cluster.Behavior().HoldsMessages() {
		return holdMode{}
	}
	return leaseMode{}
}

// holdMode delivers through feeds, whose messages stay held for as long as their broker lives. It needs feature
// level 7.
type holdMode struct{}

func (holdMode) get(sc *host.Scope, ch *Channel, q queuedef.Queue) ([]queuedef.Delivery, error) {
	t, r, err := ch.cluster.Address(sc, q)
	if err != nil {
		return nil, err
	}
	partitions := slices.Concat(ch.cluster.ByLeader(r.Topic)...)
	patience := forward.Timeout
	if len(t.Partitions) > 1 {
		patience = queuerpc.LeaderTimeout
		for _, partition := range partitions { // so that they register in one write
			_ = ch.join(r, partition, func(*feed) {}) // the next call repeats its error
		}
	}
	responded := false
	for _, partition := range partitions {
		g := &pendingGet{}
		if err := ch.join(r, partition, g.enter); err != nil {
			return nil, err
		}
		if err = g.await(sc, ch.cluster.Now().Add(patience)); len(g.got) > 0 {
			return g.got, nil
		}
		responded = responded || err == nil
	}
	if responded {
		return nil, nil
	}
	return nil, err
}

func (holdMode) deliver(sc *host.Scope, sub *Subscription) (fed bool, _ error) {
	return true, sub.Refresh(sc)
}

func (holdMode) announce(sc *host.Scope, sub *Subscription) {
	if sub.Refresh(sc) != nil {
		return
	}
	f := sub.members[0].feed
	if t := sub.ch.cluster.Topics.ByID(f.key.topic); t == nil ||
		queuedef.QueueOf(t).Discipline == (queuedef.Discipline{}) && sub.Priority == 0 {
		return
	}
	// The wait is short and its error is ignored, so that a client can subscribe during an outage.
	announced := func(*queue.Holdings) uint64 { return f.announced }
	_ = f.await(sc, announced, f.memberChanges.Load(), sub.ch.cluster.Now().Add(queuerpc.CollectTimeout))
}

// leaseMode is the behavior of feature level 6, whose leaders know nothing of holders. It receives messages with timed
// leases, as any client can, and has the channel's Leases renew them.
type leaseMode struct{}

func (m leaseMode) get(_ *host.Scope, ch *Channel, q queuedef.Queue) ([]queuedef.Delivery, error) {
	return m.lease(ch, q, 1)
}

func (m leaseMode) deliver(sc *host.Scope, sub *Subscription) (fed bool, _ error) {
	return false, m.deliverBatch(sc, sub)
}

func (leaseMode) announce(*host.Scope, *Subscription) {}

// deliverBatch waits for credit and for a message, and then delivers as many as the credit allows.
func (m leaseMode) deliverBatch(sc *host.Scope, sub *Subscription) error {
	ch := sub.ch
	if credit := sub.consumer.Credit(); credit.Messages == 0 { // a long poll would take the turn of others
		return sub.pause(sc, cmp.Or(credit.RetryAfter, queuerpc.SyncEvery))
	}
	if !ch.manager.queues.Await(sc, sub.queue, ch.cluster.Now().Add(queuerpc.SyncEvery)) {
		return nil
	}
	most := sub.consumer.Credit().Messages
	if err := ch.leases.Flush(sc); err != nil || most == 0 { // released messages come first
		return err
	}
	deliveries, err := m.lease(ch, sub.queue, most)
	if len(deliveries) > 0 {
		ch.leases.Settle(sub.queue, returning(deliveries[sub.consumer.Offer(deliveries):])...)
	}
	return cmp.Or(sub.pause(sc, 0), err)
}

// lease receives messages without waiting, and has them renewed. It cannot be canceled, because that could hide
// messages until their leases end.
func (leaseMode) lease(ch *Channel, q queuedef.Queue, most int) ([]queuedef.Delivery, error) {
	deliveries, err := ch.manager.queues.Receive(ch.cluster.Supervisor.Root, q, queuedef.Receive{
		Max: min(most, queuedef.BatchMax), MaxBytes: syncBytes,
		Lease: new(queuedef.RenewedLease), Wait: new(time.Duration(0)),
	})
	ch.leases.Hold(q, deliveries)
	return deliveries, err
}
