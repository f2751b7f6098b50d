package broker

import (
	"github.com/weirmq/weir/broker/internal/bus"
	"github.com/weirmq/weir/broker/internal/queueing"
)

// Bus returns what the broker's front ends reach queues through.
func (b *Broker) Bus() *bus.Bus { return b.bus }

// BusFor is Bus for a user who has logged in.
func (b *Broker) BusFor(user string) bus.Client {
	return b.bus.For(b.gateway.Access.Unauthenticated("client:1", "").As(user))
}

// QueueService returns the service behind the bus.
func (b *Broker) QueueService() *queueing.Service { return b.queues }
