package bus

import (
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// readRights returns what consuming from a queue needs. It takes stored names.
func readRights(q Queue) []access.Right {
	rights := []access.Right{access.ReadTopic(queuedef.Resource(q.Name))}
	if q.Group != "" {
		rights = append(rights, access.ReadGroup(q.Group))
	}
	return rights
}

// recheckDeliveries follows a receive, which may have waited for long. If the client has lost a right meanwhile, the
// messages go back to their queue as if it had never asked.
func (c Client) recheckDeliveries(q Queue, deliveries []Delivery) error {
	if c.authorized || len(deliveries) == 0 {
		return nil
	}
	denial := c.client.Recheck("Receive", readRights(q)...)
	if denial == nil {
		return nil
	}
	acks := make([]Ack, len(deliveries))
	for i := range deliveries {
		acks[i] = Ack{Receipt: deliveries[i].Receipt, Return: true}
	}
	c.service.NewLeases().Settle(q, acks...)
	return denial
}

// WatchConsumer is access.Client.Watch for the rights to consume from a queue.
func (c Client) WatchConsumer(q Queue, revoke func(error)) (stop func()) {
	if c.authorized {
		return func() {}
	}
	return c.client.Watch("Consume", func(_ *host.Scope, denial error) { revoke(denial) }, readRights(c.storedQueue(q))...)
}
