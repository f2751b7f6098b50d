package bus

import (
	"errors"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/leader"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// The types of Transactions.
type (
	Half  = leader.Half
	Check = leader.Check
)

// Transactions is leader.Transactions for a Client. Convert the Client to obtain it. Preparing, ending and being
// asked about a message all need Write on its topic.
type Transactions Client

// Prepare stores a half message, and returns its position once it is durable.
func (t Transactions) Prepare(sc *host.Scope, m *Half) (position int64, _ error) {
	c, stored := Client(t), *m
	stored.Topic = c.stored(m.Topic)
	if err := c.begin(sc, "Send", acl.Write, queuedef.Resource(stored.Topic)); err != nil {
		return 0, err
	}
	if err := c.beginWrite(sc); err != nil {
		return 0, err
	}
	c.charge(quota.Produce, sizeOf(m.Key, m.Body, m.Headers))
	position, err := c.service.Transactions.Prepare(sc, c.namespace(), &stored)
	return position, c.hide(err)
}

// End commits or rolls back a transaction, unless it has ended. It fails with ErrReceipt if the half message at
// position has another id. A commit may have appended the message even if it fails with ErrUnavailable.
func (t Transactions) End(sc *host.Scope, position int64, id string, commit bool) error {
	c := Client(t)
	if err := c.admit(sc); err != nil {
		return err
	}
	err := c.service.Transactions.End(sc, c.grantor(), position, id, commit)
	if errors.Is(err, queuedef.ErrNotProducer) {
		return replica.Explain(ErrDenied, err.Error())
	}
	return c.hide(err)
}

// Listen registers the client for the checks of a producer group. A check that has already begun may still call send
// after stop.
func (t Transactions) Listen(group string, send leader.Checker) (stop func()) {
	c := Client(t)
	return c.service.Transactions.Listen(c.namespace(), group, func(sc *host.Scope, stored *Check) bool {
		check := *stored
		check.Topic = c.visible(stored.Topic)
		right := access.WriteTopic(queuedef.Resource(stored.Topic))
		allowed := c.authorized || c.client.Recheck("CheckTransaction", right) == nil
		return allowed && send(sc, &check)
	})
}
