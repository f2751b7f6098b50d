package bus

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/messaging/queueing/exchange"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// CopiesAtOnce bounds the copies that Publish has in memory.
const CopiesAtOnce = exchange.CopiesAtOnce

// DeclareExchange creates an exchange, and reports whether it did. If one exists with other attributes, it returns that
// with ErrConflict. It needs Create.
func (c Client) DeclareExchange(sc *host.Scope, name string, attributes map[string]string) (Exchange, bool, error) {
	name = c.stored(name)
	if err := c.beginCreation(sc, "DeclareExchange", c.exchangeResource(name)); err != nil {
		return Exchange{}, false, err
	}
	x, created, err := c.service.Exchanges().Declare(sc, name, attributes)
	if created || err != nil {
		c.logChange("CreateExchange", name, "", err)
	}
	return c.visibleExchange(x), created, c.hide(err)
}

// DescribeExchange returns an exchange with its bindings. It needs Describe.
func (c Client) DescribeExchange(sc *host.Scope, name string) (Exchange, error) {
	name = c.stored(name)
	if err := c.begin(sc, "DescribeExchange", acl.Describe, c.exchangeResource(name)); err != nil {
		return Exchange{}, err
	}
	x, err := c.service.Exchanges().Describe(sc, name)
	return c.visibleExchange(x), c.hide(err)
}

// AlterExchange sets some attributes, and keeps the others. It needs AlterConfigs.
func (c Client) AlterExchange(sc *host.Scope, name string, attributes map[string]string) error {
	name = c.stored(name)
	if err := c.begin(sc, "AlterExchange", acl.AlterConfigs, c.exchangeResource(name)); err != nil {
		return err
	}
	err := c.service.Exchanges().Alter(sc, name, attributes)
	c.logChange("AlterExchange", name, fmt.Sprint(attributes), err)
	return c.hide(err)
}

// DeleteExchange removes an exchange with its bindings. It needs Delete.
func (c Client) DeleteExchange(sc *host.Scope, name string) error {
	name = c.stored(name)
	if err := c.begin(sc, "DeleteExchange", acl.Delete, c.exchangeResource(name)); err != nil {
		return err
	}
	err := c.service.Exchanges().Delete(sc, name)
	c.logChange("DeleteExchange", name, "", err)
	return c.hide(err)
}

// ListExchanges returns the exchanges whose names begin with prefix and that the client may describe, sorted by name
// and without their bindings.
func (c Client) ListExchanges(sc *host.Scope, prefix string) ([]Exchange, error) {
	if err := c.admit(sc); err != nil {
		return nil, err
	}
	list := slices.DeleteFunc(c.service.Exchanges().List(sc, c.storedPrefix(prefix)), func(x Exchange) bool {
		return !c.mayDescribe(c.exchangeResource(x.Name))
	})
	for i := range list {
		list[i] = c.visibleExchange(list[i])
	}
	return list, nil
}

// Bind adds a binding, and reports whether it did. One of that name with another queue, key or attributes is
// ErrConflict. It needs Read on the exchange and Write on the queue, which must exist.
func (c Client) Bind(sc *host.Scope, exchange string, b Binding) (created bool, _ error) {
	exchange, b.Queue = c.stored(exchange), c.stored(b.Queue)
	if err := c.begin(sc, "Bind", acl.Read, c.exchangeResource(exchange)); err != nil {
		return false, err
	}
	if err := c.authorize("Bind", acl.Write, queuedef.Resource(b.Queue)); err != nil {
		return false, err
	}
	created, err := c.service.Exchanges().Bind(sc, exchange, b, c.grantor())
	if created || err != nil {
		c.logChange("Bind", exchange, fmt.Sprintf("subscription %s, queue %s", b.Name, b.Queue), err)
	}
	return created, c.hide(err)
}

// DescribeBinding returns a binding of an exchange, or nil if the exchange has none of that name. It needs Describe.
func DescribeBinding(sc *host.Scope, c Client, exchange, binding string) (*Binding, error) {
	exchange = c.stored(exchange)
	if err := c.begin(sc, "DescribeBinding", acl.Describe, c.exchangeResource(exchange)); err != nil {
		return nil, err
	}
	b, err := c.service.Exchanges().DescribeBinding(sc, exchange, binding)
	if b != nil {
		b.Queue = c.visible(b.Queue)
	}
	return b, c.hide(err)
}

// AlterBinding sets some attributes of a binding, and keeps the others. It needs what Bind does.
func (c Client) AlterBinding(sc *host.Scope, exchange, binding string, attributes map[string]string) error {
	exchange = c.stored(exchange)
	if err := c.begin(sc, "AlterBinding", acl.Read, c.exchangeResource(exchange)); err != nil {
		return err
	}
	err := c.service.Exchanges().AlterBinding(sc, exchange, binding, attributes, func(queue string) error {
		return c.authorize("AlterBinding", acl.Write, queuedef.Resource(queue))
	})
	c.logChange("AlterBinding", exchange, "subscription "+binding, err)
	return c.hide(err)
}

// Unbind removes a binding. It needs what Bind does.
func (c Client) Unbind(sc *host.Scope, exchange, binding string) error {
	exchange = c.stored(exchange)
	if err := c.begin(sc, "Unbind", acl.Read, c.exchangeResource(exchange)); err != nil {
		return err
	}
	err := c.service.Exchanges().Unbind(sc, exchange, binding, func(queue string) error {
		return c.authorize("Unbind", acl.Write, queuedef.Resource(queue))
	})
	c.logChange("Unbind", exchange, "subscription "+binding, err)
	return c.hide(err)
}

// Publish calls route for every binding that was confirmed before, and sends the messages that it returns with true to
// the bound queues. It returns nil once all copies are durable, and ErrUnknownOutcome if only some may be. Bindings
// whose queue was deleted are skipped. It needs Write on the exchange only.
func (c Client) Publish(sc *host.Scope, exchange string, route func(*Binding) (Message, bool)) error {
	exchange = c.stored(exchange)
	if err := c.begin(sc, "Publish", acl.Write, c.exchangeResource(exchange)); err != nil {
		return err
	}
	if err := c.beginWrite(sc); err != nil {
		return err
	}
	return c.hide(c.service.Exchanges().Publish(sc, exchange, func(b *Binding) (Message, bool) {
		b.Queue = c.visible(b.Queue)
		m, routed := route(b)
		if routed {
			c.charge(quota.Produce, sizeOf(m.Key, m.Body, m.Headers))
		}
		return m, routed
	}))
}
