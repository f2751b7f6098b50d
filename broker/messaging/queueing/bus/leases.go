package bus

import (
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/queueing/consumer"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// The timing of Leases and of a consumer's Use.
const (
	RenewedLease = queuedef.RenewedLease
	RenewEvery   = queuedef.RenewEvery
)

// Leases are consumer.Leases for one client. They need no permission and charge no quota: give them only the receipts
// that the client's Receive has returned.
type Leases struct {
	*consumer.Leases
	c Client
}

// NewLeases returns Leases that hold nothing.
func (c Client) NewLeases() Leases { return Leases{c.service.NewLeases(), c} }

// Hold is consumer.Leases.Hold for the client's name of a queue.
func (l Leases) Hold(q Queue, deliveries []Delivery) { l.Leases.Hold(l.c.storedQueue(q), deliveries) }

// Settle is consumer.Leases.Settle for the client's name of a queue.
func (l Leases) Settle(q Queue, acks ...Ack) { l.Leases.Settle(l.c.storedQueue(q), acks...) }

// Release is consumer.Leases.Release for the client's name of a queue.
func (l Leases) Release(q Queue) { l.Leases.Release(l.c.storedQueue(q)) }

// Forget is consumer.Leases.Forget for the client's name of a queue.
func (l Leases) Forget(sc *host.Scope, q Queue, acks ...Ack) error {
	return l.Leases.Forget(sc, l.c.storedQueue(q), acks...)
}

// Flush is consumer.Leases.Flush with the client's names in its error.
func (l Leases) Flush(sc *host.Scope) error { return l.c.hide(l.Leases.Flush(sc)) }

// Await waits until a Receive is worth trying, and then returns true. It returns false at the time until, or when the
// broker drains. It checks no permission, because the Receive does.
func (c Client) Await(sc *host.Scope, q Queue, until host.Time) bool {
	return c.service.Await(sc, c.storedQueue(q), until)
}

// NewSession returns a new Owner on this broker.
func (c Client) NewSession() Owner { return c.service.Lifetimes().NewSession() }

// Use tells a queue's leader about a client, and returns the number of consumers. Subscribe and Renew need Read, and
// Touch and Observe need Describe. Unsubscribe needs nothing, so that a consumer can always leave. Renew and
// Unsubscribe charge no quota.
func (c Client) Use(sc *host.Scope, q Queue, use Use) (consumers int, err error) {
	q = c.storedQueue(q)
	switch use.Action {
	case queuedef.Touch, queuedef.Observe:
		err = c.beginOn(sc, "DescribeQueue", acl.Describe, q)
	case queuedef.Subscribe:
		err = c.beginOn(sc, "Consume", acl.Read, q)
	case queuedef.Renew:
		err = c.authorize("Consume", acl.Read, queuedef.Resource(q.Name))
	}
	if err != nil {
		return 0, err
	}
	consumers, err = c.service.Lifetimes().Use(sc, q, use)
	return consumers, c.hide(err)
}

// Disown is queueing.Lifetimes.Disown. It needs no permission. Call it once for each owner that has tried to declare a
// queue.
func (c Client) Disown(sc *host.Scope, owner Owner) error {
	return c.hide(c.service.Lifetimes().Disown(sc, owner))
}

// CountVisible is queueing.Service.CountVisible. It needs Describe.
func (c Client) CountVisible(sc *host.Scope, q Queue) (int64, error) {
	q = c.storedQueue(q)
	if err := c.beginOn(sc, "QueueStats", acl.Describe, q); err != nil {
		return 0, err
	}
	n, err := c.service.CountVisible(sc, q)
	return n, c.hide(err)
}

// PurgeUnleased is Purge for the messages that no consumer holds.
func (c Client) PurgeUnleased(sc *host.Scope, q Queue) error {
	q = c.storedQueue(q)
	if err := c.beginOn(sc, "PurgeQueue", acl.Delete, q); err != nil {
		return err
	}
	err := c.service.PurgeUnleased(sc, q)
	c.logChange("PurgeQueue", q.Name, "", err)
	return c.hide(err)
}
