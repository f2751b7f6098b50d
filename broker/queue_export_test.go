package broker

import (
	"github.com/weirmq/weir/broker/internal/bus"
	"github.com/weirmq/weir/broker/internal/queueing"
)

// Bus returns what the broker's front ends reach queues through.
func (b *Broker) Bus() *bus.Bus { return b.bus }

// QueueService returns the service behind the bus.
func (b *Broker) QueueService() *queueing.Service { return b.queues }
