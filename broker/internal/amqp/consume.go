package amqp

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/internal/queueing"
	"github.com/weirmq/weir/broker/internal/queueing/bus"
	"github.com/weirmq/weir/host"
	wire "github.com/weirmq/weir/internal/amqpwire"
	protocol "github.com/weirmq/weir/internal/window" // window is a type here
)

const (
	// replyTo is the name of a channel's queue for direct replies. It stands for an exclusive queue whose name begins so.
	replyTo = "amq.rabbitmq.reply-to"

	// unackedMax bounds the unacknowledged deliveries of a channel, at the highest prefetch count. While memory is
	// short, crowdedUnackedMax does.
	unackedMax        = 1<<16 - 1
	crowdedUnackedMax = 256
	unackedBytes      = 192
	consumerBytes     = 24 << 10 // mostly the stacks of its two tasks
	// receivingMax bounds the receives of a connection, each of which may bring a message of any size.
	receivingMax = 32
	// creditCheck is how often a waiting consumer looks again, because nothing tells it when client memory is free.
	creditCheck = 10 * time.Second
)

// consumer delivers the messages of a queue to a channel.
type consumer struct {
	ch     *channel
	tag    string
	use    bus.Use
	noAck  bool
	cancel func() // ends the scope of its tasks

	// Guarded by c.mu.
	source
	stopped  bool   // by the client, or with its channel
	requeues uint64 // of the channel, at its latest receive
}

func (ch *channel) uniqueName(prefix string) string {
	return fmt.Sprintf("%s%016x", prefix, uint64(ch.c.bus.NewSession().Session))
}

func (ch *channel) consume(m *wire.Method) error {
	c := ch.c
	k := &consumer{ch: ch, tag: m.Consumer, noAck: m.NoAck, source: source{limited: !m.NoAck}}
	if k.tag == "" {
		k.tag = ch.uniqueName("amq.ctag-")
	}
	var taken, repliesTaken bool
	c.locked(func() { taken, repliesTaken = ch.consumers[k.tag] != nil, ch.replyQueue != "" })
	priority, _ := m.Args.Get("x-priority").Int()
	switch {
	case taken:
		return wire.Errorf(wire.NotAllowed, "attempt to reuse consumer tag '%s'", k.tag)
	case priority != 0 || m.Args.Get("x-stream-offset").Kind != 0:
		return precondition("consumer priorities and stream offsets are not supported")
	case m.Queue == replyTo && !m.NoAck:
		return precondition("reply consumer cannot acknowledge")
	case m.Queue == replyTo && repliesTaken:
		return precondition("reply consumer already set")
	}
	if err := c.reserve(consumerBytes); err != nil {
		return err
	}
	if err := k.subscribe(m); err != nil {
		c.release(consumerBytes)
		return err
	}
	sc, cancel := c.Scope.Child(0)
	k.cancel = cancel
	c.locked(func() {
		ch.consumers[k.tag] = k
		if m.Queue == replyTo {
			ch.replyQueue = k.queue.Name
		}
	})
	defer c.s.h.Go(sc, "broker.amqp.consume", k.run) // no delivery may precede the reply
	return ch.reply(m, wire.Method{ID: wire.BasicConsumeOK, Consumer: k.tag}, nil)
}

func (k *consumer) subscribe(m *wire.Method) (err error) {
	ch, c := k.ch, k.ch.c
	var info bus.Info
	if m.Queue == replyTo {
		set := bus.DefaultSettings()
		set.Lifetime = bus.Lifetime{Owner: c.owner, AutoDelete: true}
		info, _, err = ch.create(ch.uniqueName(replyTo+"."), set)
	} else {
		info, err = ch.lookUp(m.Queue)
	}
	if err != nil {
		return err
	}
	k.queue, k.counted = queueOf(&info), isQuorum(&info)
	k.use = bus.Use{Consumer: c.bus.NewSession().Session, Exclusive: m.Exclusive}
	err = k.tell(c.Scope, queueing.Subscribe)
	if errors.Is(err, bus.ErrConflict) {
		return wire.Errorf(wire.AccessRefused, "queue '%s' in exclusive use", info.Name)
	}
	return err
}

func (k *consumer) tell(sc *host.Scope, action queueing.Action) error {
	use := k.use
	use.Action = action
	_, err := k.ch.c.bus.Use(sc, k.queue, use)
	return err
}

// stop makes the task end. c.mu is held.
func (k *consumer) stop() {
	k.stopped = true
	k.cancel()
}

func (ch *channel) cancel(m *wire.Method) error {
	c := ch.c
	c.locked(func() {
		if k := ch.consumers[m.Consumer]; k != nil {
			k.stop()
		}
	})
	err := c.await(c.Scope, 0, func() bool { return ch.consumers[m.Consumer] == nil })
	return ch.reply(m, wire.Method{ID: wire.BasicCancelOK, Consumer: m.Consumer}, err)
}

func (k *consumer) run(sc *host.Scope) {
	ch, c := k.ch, k.ch.c
	var renewed host.Future[struct{}]
	renewed.Init(c.s.h)
	c.s.h.Go(sc, "broker.amqp.renew", func(sc *host.Scope) {
		renewed.Complete(struct{}{}, k.renew(sc))
		k.cancel()
	})
	err := k.serve(sc)
	k.cancel()
	_, renewErr := renewed.Wait(c.s.root(), 0)
	err = cmp.Or(err, renewErr)
	if !errors.Is(err, bus.ErrNotFound) {
		_ = ch.leases.Flush(c.s.root())              // first, because the queue may end with its consumer; see OnFailure
		_ = k.tell(c.s.root(), queueing.Unsubscribe) // otherwise it runs out
	}
	c.release(consumerBytes)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(ch.consumers, k.tag)
	if ch.replyQueue == k.queue.Name {
		ch.replyQueue = ""
	}
	c.changed.Broadcast()
	switch {
	case k.stopped || err == nil:
	case !errors.Is(err, bus.ErrNotFound):
		c.endLocked(err)
	case c.notifiesCancel:
		c.out.send(ch.id, &wire.Method{ID: wire.BasicCancel, Consumer: k.tag, NoWait: true})
	}
}

// renew keeps the consumer registered until sc ends, or returns the error that no retry can cure. It has its own task,
// because a receive can take longer than a registration lasts.
func (k *consumer) renew(sc *host.Scope) error {
	for wait := bus.RenewEvery; k.ch.c.s.h.Sleep(sc, wait) == nil; {
		switch err := k.tell(sc, queueing.Renew); {
		case err == nil:
			wait = bus.RenewEvery
		case errors.Is(err, bus.ErrNotFound), errors.Is(err, bus.ErrDenied), errors.Is(err, bus.ErrConflict):
			return err
		default:
			wait = time.Second
		}
	}
	return nil
}

// serve delivers until sc ends or the broker drains, or returns the error that no retry can cure.
func (k *consumer) serve(sc *host.Scope) error {
	c, h := k.ch.c, k.ch.c.s.h
	delays := retryDelays()
	for ready := false; sc.Err() == nil && !c.s.draining(); {
		var err error
		switch until := h.Now().Add(creditCheck); {
		case ready:
			ready, err = k.receive(sc, until)
		case k.awaitCredit(sc, until): // a consumer without credit must not take the turn of others
			ready = c.bus.Await(sc, k.queue, until)
		}
		switch {
		case err == nil:
			delays.Reset()
		case errors.Is(err, bus.ErrNotFound), errors.Is(err, bus.ErrDenied):
			return err
		case delays.Wait(sc, h) == nil && !errors.Is(err, bus.ErrThrottled):
			c.s.warn("failed to receive messages for an AMQP consumer; retrying", "error", err)
		}
	}
	return nil
}

func (k *consumer) awaitCredit(sc *host.Scope, until host.Time) bool {
	k.ch.c.mu.Lock()
	defer k.ch.c.mu.Unlock()
	return k.credit(sc, until) > 0
}

// credit waits until the channel and the connection have room, and returns for how many messages. c.mu is held.
func (k *consumer) credit(sc *host.Scope, until host.Time) int {
	ch, c := k.ch, k.ch.c
	for {
		n := min(ch.window.credit(&k.source, unackedMax), queueing.BatchMax)
		full := len(c.out.frames) >= outputBytesMax || c.receiving >= receivingMax
		if c.s.crowded() {
			n = min(ch.window.credit(&k.source, crowdedUnackedMax), 1)
			full = len(c.out.frames) > 0 || c.receiving > 0
		}
		var err error
		switch {
		case n == 0:
			err = ch.credited.Wait(sc, until)
		case full || c.out.sealed:
			err = c.changed.Wait(sc, until)
		default:
			return n
		}
		if err != nil {
			return 0
		}
	}
}

// promise takes the credit for one receive. It also reports whether the channel has requeued messages since the last.
func (k *consumer) promise(sc *host.Scope, until host.Time) (most, bytes int, hasRequeued bool) {
	ch, c := k.ch, k.ch.c
	c.mu.Lock()
	defer c.mu.Unlock()
	most = k.credit(sc, until)
	if k.stopped || most == 0 {
		return 0, 0, false
	}
	ch.window.promised += most
	c.receiving++
	hasRequeued, k.requeues = k.requeues != ch.requeues, ch.requeues
	return most, outputBytesMax / c.receiving, hasRequeued
}

// receive delivers one batch, and reports whether the queue probably has more.
func (k *consumer) receive(sc *host.Scope, until host.Time) (more bool, _ error) {
	ch, c := k.ch, k.ch.c
	most, bytes, hasRequeued := k.promise(sc, until)
	if most == 0 {
		return false, nil
	}
	if hasRequeued { // those messages come first
		if err := ch.flushAcks(c.s.root()); err != nil {
			c.end(err)
		}
	}
	deliveries, err := ch.lease(k.queue, most, bytes)
	if len(deliveries) > 0 {
		protocol.Enter(c.s.h, protocol.AMQPLeased)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	ch.window.promised -= most
	c.receiving--
	c.changed.Broadcast()
	ch.credited.Broadcast()
	if k.stopped || c.out.sealed {
		ch.settleAll(k.queue, deliveries, bus.Ack{Return: true})
		return false, nil
	}
	ch.deliver(&wire.Method{ID: wire.BasicDeliver, Consumer: k.tag}, &k.source, k.noAck, deliveries)
	return len(deliveries) == most, err
}

// lease cannot be canceled, because that could hide messages until their leases end.
func (ch *channel) lease(q bus.Queue, most, bytes int) ([]bus.Delivery, error) {
	return ch.c.bus.Receive(ch.c.s.root(), q,
		bus.Receive{Max: most, MaxBytes: bytes, Lease: new(bus.RenewedLease), Wait: new(time.Duration(0))})
}

func (ch *channel) settleAll(q bus.Queue, deliveries []bus.Delivery, how bus.Ack) {
	if len(deliveries) == 0 {
		return
	}
	acks := make([]bus.Ack, len(deliveries))
	for i := range deliveries {
		how.Receipt = deliveries[i].Receipt
		acks[i] = how
	}
	ch.leases.Settle(q, acks...)
}

// deliver sends messages with a method. c.mu is held.
func (ch *channel) deliver(m *wire.Method, from *source, noAck bool, deliveries []bus.Delivery) {
	c := ch.c
	switch {
	case len(deliveries) == 0:
		return
	case noAck:
		ch.settleAll(from.queue, deliveries, bus.Ack{Accept: true})
	default:
		ch.leases.Hold(from.queue, deliveries)
		c.s.deliveries.Add(int64(len(deliveries)) * unackedBytes)
	}
	for i := range deliveries {
		d := &deliveries[i]
		if noAck {
			m.Tag = ch.window.skip()
		} else {
			m.Tag = ch.window.add(from, d.Receipt)
		}
		properties := describe(m, from, d)
		c.out.sendContent(ch.id, m, &properties, d.Body)
	}
	c.Counters.MessagesOut.Add(int64(len(deliveries)))
}

func (ch *channel) get(m *wire.Method) error {
	c := ch.c
	info, err := ch.lookUp(m.Queue)
	if err != nil {
		return err
	}
	from, credit := &source{queue: queueOf(&info), counted: isQuorum(&info)}, 0
	c.locked(func() { credit = unackedMax - ch.window.open })
	if credit <= 0 {
		return precondition("the channel has %d unacknowledged messages; acknowledge some first", unackedMax)
	}
	if info.Lifetime.Expires > 0 {
		if _, err := c.bus.Use(c.Scope, from.queue, bus.Use{}); err != nil {
			return err
		}
	}
	deliveries, err := ch.lease(from.queue, 1, 0)
	if len(deliveries) == 0 {
		return ch.reply(m, wire.Method{ID: wire.BasicGetEmpty}, err)
	}
	left, _ := ch.countReady(from.queue) // it is a hint, and must not cost the delivery
	c.locked(func() { ch.deliver(&wire.Method{ID: wire.BasicGetOK, Messages: left}, from, m.NoAck, deliveries) })
	return nil
}
