package broker

import (
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/messaging/queueing"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
)

// Bus returns what the broker's front ends reach queues through.
func (b *Broker) Bus() *bus.Bus { return b.messaging.Bus }

// BusFor is Bus for a user who has logged in.
func (b *Broker) BusFor(user string) bus.Client {
	return b.messaging.Bus.For(b.gateway.Access.Unauthenticated("client:1", "").As(user))
}

// BusWithKey is BusFor for a user who has signed with an access key.
func (b *Broker) BusWithKey(user, keyID string) bus.Client {
	return b.messaging.Bus.For(b.gateway.Access.Unauthenticated("client:1", "").WithKey(user, keyID))
}

// QueueService returns the service behind the bus.
func (b *Broker) QueueService() *queueing.Service { return b.messaging.Queues }

// FinishInQueueState marks offsets of a queue that this broker leads as accepted, whether or not its log has them.
func (b *Broker) FinishInQueueState(sc *host.Scope, topic string, start, end int64) error {
	t := b.shares.Topics.Live(topic)
	p, _, err := b.shares.Topics.Lookup(t, 0)
	if err != nil {
		return err
	}
	writer, _, err := b.delivery.Queues().Load(sc, delivery.QueueGroup{Topic: t.ID}, p)
	if err != nil {
		return err
	}
	finished := queue.Entry{Range: queue.Range{Start: start, End: end}, Lease: queue.Lease{Count: queue.Done}}
	return writer.Prepare([]queue.Entry{finished}, nil)(sc)
}
