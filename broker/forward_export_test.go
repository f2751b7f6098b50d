package broker

import "github.com/weirmq/weir/broker/internal/forward"

// Forwarder returns what the broker's front ends reach other brokers' partitions through.
func (b *Broker) Forwarder() *forward.Forwarder { return b.forwarder }
