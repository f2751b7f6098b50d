package amqp

import (
	"errors"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// A consumer has a task only while it starts, is renewed, or leaves. In between, its messages come from its queue's
// feed in package bus, which this broker's consumers of the queue share.

func (k *consumer) start(sc *host.Scope) {
	servedByFeed, err := k.subscription.Start(sc, k.fail)
	k.ch.c.locked(func() {
		k.servedByFeed = servedByFeed
		if !servedByFeed {
			k.end(err)
		}
		k.endTask()
	})
}

func (k *consumer) fail(err error) { k.ch.c.locked(func() { k.end(err) }) }

// stop ends the consumer without telling its client. c.mu is held.
func (k *consumer) stop() {
	k.stopped = true
	k.end(nil)
}

// end stops the deliveries. Only the first call's error is kept. c.mu is held.
func (k *consumer) end(err error) {
	if !k.ended {
		k.ended = true
		k.err = err
		k.cancel()
		k.leaveIfDone()
	}
}

// endTask records that a task which started or renewed the consumer has finished. c.mu is held.
func (k *consumer) endTask() {
	k.tasks--
	k.leaveIfDone()
}

// leaveIfDone starts the consumer's leaving once it has ended and its last task has finished. Leaving earlier would let
// a late renewal register it again. c.mu is held.
func (k *consumer) leaveIfDone() {
	if c := k.ch.c; k.ended && k.tasks == 0 {
		until := c.s.h.Now().Add(bus.RenewedLease)
		c.leaving.add(func(sc *host.Scope) { k.leave(sc, until) })
	}
}

// leave unregisters the consumer at its queue's leader and removes it from its channel. It stops trying at until, when
// the registration has expired by itself.
func (k *consumer) leave(sc *host.Scope, until host.Time) {
	ch := k.ch
	c := ch.c
	sc, cancel := sc.Child(until)
	defer cancel()
	// If the channel is closing, wait until its messages are requeued, so that the next active consumer begins with them.
	_ = c.await(sc, 0, func() bool { return !k.closing || ch.window.open == 0 })
	k.subscription.Leave()
	if !errors.Is(k.err, bus.ErrNotFound) {
		_ = k.awaitSettlements(sc)           // the channel's close reports a failure
		_ = k.tell(sc, queuedef.Unsubscribe) // after an error, the registration expires by itself
	}
	c.s.roster.remove(k)
	c.release(k.bytes)
	c.mu.Lock()
	defer c.mu.Unlock()
	k.waitFor(nil)
	delete(ch.consumers, k.tag)
	if ch.replyQueue == k.queue.Name {
		ch.replyQueue = ""
	}
	c.changed.Broadcast()
	switch {
	case k.stopped || k.err == nil:
	case !errors.Is(k.err, bus.ErrNotFound):
		c.endLocked(k.err)
	case c.notifiesCancel:
		c.out.send(ch.id, &wire.Method{ID: wire.BasicCancel, Consumer: k.tag, NoWait: true})
	}
}

// awaitSettlements waits, before the consumer leaves, until the leader has the channel's settlements. If leaving may
// delete a queue that has a dead-letter exchange, it waits until they are durable: a failover could otherwise lose a
// rejection, and the message would be deleted with the queue instead of being dead-lettered.
func (k *consumer) awaitSettlements(sc *host.Scope) error {
	if k.endsQueue && (k.hasDeadRoute || k.ch.c.s.deps.Bus.PoliciesOf(k.queue).Settings().DeadLetterExchange != nil) {
		return k.ch.held.Flush(sc)
	}
	return k.ch.held.AwaitApplied(sc)
}

// renew renews the consumer's registration, and ends the consumer after an error that no retry can cure. It returns the
// delay until the next renewal, which is 0 after an error.
func (k *consumer) renew() time.Duration {
	c := k.ch.c
	var ended, servedByFeed bool
	c.locked(func() {
		ended = k.ended
		servedByFeed = k.servedByFeed
		if !ended {
			k.tasks++
		}
	})
	if ended {
		return bus.RenewEvery
	}
	defer c.locked(k.endTask)
	err := k.tell(k.scope, queuedef.Renew)
	if err == nil && servedByFeed {
		err = k.subscription.Refresh(k.scope)
	}
	switch {
	case err == nil:
		return bus.RenewEvery - rosterTick
	case errors.Is(err, bus.ErrNotFound), errors.Is(err, bus.ErrDenied), errors.Is(err, bus.ErrConflict):
		k.fail(err)
	}
	return 0
}
