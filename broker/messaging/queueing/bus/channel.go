package bus

import (
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/messaging/queueing/consumer"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// Channel is consumer.Channel for one client. Settling needs no permission and charges no quota.
type Channel struct {
	*consumer.Channel
	c Client
}

// NewChannel returns a Channel that holds nothing. After onLoss, the caller must close its client's channel.
func (c Client) NewChannel(onLoss func(error)) Channel {
	return Channel{c.service.NewChannel(onLoss), c}
}

// Settle is consumer.Channel.Settle for the client's name of a queue.
func (ch Channel) Settle(q Queue, acks ...Ack) { ch.Channel.Settle(ch.c.storedQueue(q), acks...) }

// Flush is consumer.Channel.Flush with the client's names in its error.
func (ch Channel) Flush(sc *host.Scope) error { return ch.c.hide(ch.Channel.Flush(sc)) }

// AwaitApplied is consumer.Channel.AwaitApplied with the client's names in its error.
func (ch Channel) AwaitApplied(sc *host.Scope) error { return ch.c.hide(ch.Channel.AwaitApplied(sc)) }

// FlushClosed is consumer.ClosedChannels.Flush with the client's names in its error.
func (c Client) FlushClosed(sc *host.Scope, closed *consumer.ClosedChannels) error {
	return c.hide(closed.Flush(sc))
}

// Get returns the next message, or none. It needs Read.
func (ch Channel) Get(sc *host.Scope, q Queue) ([]Delivery, error) {
	q = ch.c.storedQueue(q)
	if err := ch.c.beginRead(sc, "Receive", q); err != nil {
		return nil, err
	}
	deliveries, err := ch.Channel.Get(sc, q)
	ch.c.chargeDeliveries(deliveries)
	return deliveries, ch.c.hide(err)
}

// NoteStall tells operators why the front end takes no messages from a queue.
func (ch Channel) NoteStall(q Queue, why string) { ch.c.service.NoteStall(ch.c.stored(q.Name), why) }

// Subscription is consumer.Subscription for one client. Each delivery needs Read, and waits for the quotas.
type Subscription struct {
	*consumer.Subscription
	Consumer
	c     Client
	topic string
	// unwatch ends the watch on the client's rights. Without that watch, an idle consumer that has lost them would keep
	// its messages and its place.
	unwatch func()
}

// Subscribe returns a Subscription that does nothing until Run or Start. It fails once the client may not read.
func (ch Channel) Subscribe(q Queue, receiver Consumer) *Subscription {
	stored := ch.c.storedQueue(q)
	sub := &Subscription{Consumer: receiver, c: ch.c, topic: queuedef.Resource(stored.Name)}
	sub.Subscription = ch.Channel.Subscribe(stored, sub)
	sub.unwatch = ch.c.WatchConsumer(q, sub.Fail)
	return sub
}

// Leave is consumer.Subscription.Leave.
func (sub *Subscription) Leave() {
	sub.unwatch()
	sub.Subscription.Leave()
}

// Run is consumer.Subscription.Run with the client's names in its error.
func (sub *Subscription) Run(sc *host.Scope) error {
	defer sub.unwatch()
	return sub.c.hide(sub.Subscription.Run(sc))
}

// Start is consumer.Subscription.Start with the client's names in its errors.
func (sub *Subscription) Start(sc *host.Scope, onFail func(error)) (joined bool, _ error) {
	joined, err := sub.Subscription.Start(sc, func(err error) { onFail(sub.c.hide(err)) })
	return joined, sub.c.hide(err)
}

// Refresh is consumer.Subscription.Refresh with the client's names in its error.
func (sub *Subscription) Refresh(sc *host.Scope) error {
	return sub.c.hide(sub.Subscription.Refresh(sc))
}

// Credit implements Consumer.
func (sub *Subscription) Credit() Credit {
	if client := sub.c.client; client != nil {
		if wait := max(client.Overdrawn(quota.Fetch), client.Overdrawn(quota.Request)); wait > 0 {
			return Credit{RetryAfter: wait}
		}
	}
	return sub.Consumer.Credit()
}

// Offer implements Consumer.
func (sub *Subscription) Offer(deliveries []Delivery) int {
	if err := sub.c.authorize("Receive", acl.Read, sub.topic); err != nil {
		sub.Fail(err)
		return 0
	}
	n := sub.Consumer.Offer(deliveries)
	if sub.c.client != nil && n > 0 {
		sub.c.client.ChargeRequest(0)
		sub.c.chargeDeliveries(deliveries[:n])
	}
	return n
}
