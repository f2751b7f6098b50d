package amqp

import (
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	protocol "github.com/weirmq/weir/internal/window" // window is a type here
)

// A transaction postpones the messages and acknowledgements of a channel until its commit. As in RabbitMQ, a commit
// that fails may have applied some of them.

var errNotTransactional = precondition("channel is not transactional")

func (ch *channel) selectTransactions(m *wire.Method) error {
	var confirming bool
	ch.c.locked(func() { confirming = ch.confirming })
	if confirming {
		return precondition("cannot switch from confirm to tx mode")
	}
	ch.c.locked(func() { ch.transactional = true })
	return ch.reply(m, wire.Method{ID: wire.TxSelectOK}, nil)
}

// postpone keeps a message that has arrived in client memory. As in RabbitMQ it is checked and routed now, so that a
// mistake commits nothing, and a later change of bindings does not affect it.
func (ch *channel) postpone(a *arriving) error {
	if err := ch.route(a); err != nil {
		return err
	}
	defer ch.dropArriving()
	if !isLarge(a.size) {
		ch.dropArriving() // its content is in client memory already, and must not count twice
	}
	if err := ch.c.reservePostponed(a); err != nil {
		return err
	}
	ch.postponed = append(ch.postponed, a)
	return nil
}

// postponedBytes is the memory of a postponed message besides its content.
func (a *arriving) postponedBytes() int {
	const fixedBytes, nameCopies, queueBytes = 384, 3, 16
	return fixedBytes + nameCopies*(len(a.exchange)+len(a.key)) + a.messageBytes() + queueBytes*a.route.Queues()
}

// storePostponed begins to store the transaction's messages as fast as the connection has room, and stops once one has
// failed. It checks all routes first, so that a refused transaction stores nothing.
func (ch *channel) storePostponed() error {
	c := ch.c
	for _, a := range ch.postponed {
		if err := c.bus.Routes().Check(a.route); err != nil {
			return err
		}
	}
	for _, a := range ch.postponed {
		failed := false
		err := c.await(c.Scope, 0, func() bool {
			failed = ch.commitErr != nil
			return c.hasRoom()
		})
		if err != nil || failed {
			return err
		}
		if err := c.awaitPublishQuota(); err != nil {
			return err
		}
		if err := ch.store(a); err != nil {
			return err
		}
	}
	return nil
}

// commit stores the messages before the acknowledgements, so that a failure in between loses no input (rule 87).
// Its reply promises that both are durable.
func (ch *channel) commit(m *wire.Method) error {
	if !ch.transactional {
		return errNotTransactional
	}
	defer ch.discard()
	if len(ch.postponed) > 0 {
		ch.c.Flow.Published()
		defer ch.c.Flow.Acknowledged(1)
	}
	if err := ch.storePostponed(); err != nil {
		return err
	}
	ch.c.Flow.EndPause()
	if err := ch.flushMessages(ch.c.Scope); err != nil {
		return err
	}
	var failure error
	ch.c.locked(func() { failure = ch.commitErr })
	if failure != nil {
		return precondition("partial tx completion: %v", failure)
	}
	protocol.Enter(ch.c.s.h, protocol.AMQPCommitting)
	ch.c.locked(func() {
		for _, v := range []verdict{accepted, rejected, requeued} {
			ch.settle(ch.window.list, v, v)
		}
	})
	return ch.reply(m, wire.Method{ID: wire.TxCommitOK}, ackFailure(ch.held.Flush(ch.c.Scope)))
}

func (ch *channel) rollBack(m *wire.Method) error {
	if !ch.transactional {
		return errNotTransactional
	}
	ch.discard()
	return ch.reply(m, wire.Method{ID: wire.TxRollbackOK}, nil)
}

// discard drops the open transaction's messages and verdicts. Its deliveries count as unacknowledged again.
func (ch *channel) discard() {
	for _, a := range ch.postponed {
		ch.c.release(cap(a.content) + a.postponedBytes())
	}
	ch.postponed = nil
	ch.c.locked(ch.window.rollBack)
}
