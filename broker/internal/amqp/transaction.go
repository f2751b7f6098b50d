package amqp

import (
	wire "github.com/weirmq/weir/internal/amqpwire"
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
	ch.transactional = true
	return ch.reply(m, wire.Method{ID: wire.TxSelectOK}, nil)
}

// postpone keeps a message that has arrived in client memory. It is checked now, so that a mistake commits nothing.
func (ch *channel) postpone(a *arriving) error {
	m, err := ch.messageOf(a)
	if err != nil {
		return err
	}
	if err := ch.c.sync(); err != nil {
		return err
	}
	err = ch.c.persist(func() error { return ch.c.bus.Routes().Check(a.exchange, &m) })
	if err := unlessPredefined(a.exchange, err); err != nil {
		return err
	}
	if err := ch.c.reserve(postponedBytes); err != nil {
		return err
	}
	ch.arriving, ch.postponed = nil, append(ch.postponed, a)
	return nil
}

// postponedBytes is the memory of a postponed message besides its content, with the longest exchange and key.
const postponedBytes = 128 + 2*wire.ShortMax

// commit stores the messages before the acknowledgements, so that a failure in between loses no input (rule 87).
func (ch *channel) commit(m *wire.Method) error {
	if !ch.transactional {
		return errNotTransactional
	}
	defer ch.discard()
	for _, a := range ch.postponed {
		if err := ch.publish(a); err != nil {
			return err
		}
	}
	if err := ch.flush(ch.c.Scope); err != nil {
		return err
	}
	ch.c.locked(func() {
		for _, v := range []verdict{accepted, rejected, requeued} {
			ch.settle(ch.window.list, v, v)
		}
	})
	return ch.reply(m, wire.Method{ID: wire.TxCommitOK}, ch.flushAcks(ch.c.Scope))
}

func (ch *channel) rollBack(m *wire.Method) error {
	if !ch.transactional {
		return errNotTransactional
	}
	ch.discard()
	return ch.reply(m, wire.Method{ID: wire.TxRollbackOK}, nil)
}

// discard forgets what is postponed. The deliveries are unacknowledged again.
func (ch *channel) discard() {
	for _, a := range ch.postponed {
		ch.c.release(cap(a.content) + postponedBytes)
	}
	ch.postponed = nil
	ch.c.locked(ch.window.rollBack)
}
