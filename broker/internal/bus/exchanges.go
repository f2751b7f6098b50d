package bus

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/acl"
	"github.com/weirmq/weir/broker/internal/queueing"
	"github.com/weirmq/weir/broker/internal/quota"
	"github.com/weirmq/weir/host"
)

func exchangeResource(name string) string { return "exchange:" + name }

// DeclareExchange creates an exchange, and reports whether it did. If one exists with other attributes, it returns that
// with ErrConflict. It needs Create.
func (c Client) DeclareExchange(sc *host.Scope, name string, attributes map[string]string) (Exchange, bool, error) {
	if err := c.beginCreation(sc, "DeclareExchange", exchangeResource(name)); err != nil {
		return Exchange{}, false, err
	}
	return c.service.Exchanges().Declare(sc, name, attributes)
}

// DescribeExchange returns an exchange with its bindings. It needs Describe.
func (c Client) DescribeExchange(sc *host.Scope, name string) (Exchange, error) {
	if err := c.begin(sc, "DescribeExchange", acl.Describe, exchangeResource(name)); err != nil {
		return Exchange{}, err
	}
	return c.service.Exchanges().Describe(sc, name)
}

// AlterExchange sets some attributes, and keeps the others. It needs AlterConfigs.
func (c Client) AlterExchange(sc *host.Scope, name string, attributes map[string]string) error {
	if err := c.begin(sc, "AlterExchange", acl.AlterConfigs, exchangeResource(name)); err != nil {
		return err
	}
	return c.service.Exchanges().Alter(sc, name, attributes)
}

// DeleteExchange removes an exchange with its bindings. It needs Delete.
func (c Client) DeleteExchange(sc *host.Scope, name string) error {
	if err := c.begin(sc, "DeleteExchange", acl.Delete, exchangeResource(name)); err != nil {
		return err
	}
	return c.service.Exchanges().Delete(sc, name)
}

// ListExchanges returns by name, and without bindings, those that begin with prefix and that the client may describe.
func (c Client) ListExchanges(sc *host.Scope, prefix string) ([]Exchange, error) {
	if err := c.admit(sc); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(c.service.Exchanges().List(sc, prefix), func(x Exchange) bool {
		return !c.mayDescribe(exchangeResource(x.Name))
	}), nil
}

// Bind adds a binding, and reports whether it did. One of that name with another queue, key or attributes is
// ErrConflict. It needs Read on the exchange and Write on the queue, which must exist.
func (c Client) Bind(sc *host.Scope, exchange string, b Binding) (created bool, _ error) {
	if err := c.begin(sc, "Bind", acl.Read, exchangeResource(exchange)); err != nil {
		return false, err
	}
	if err := c.authorize("Bind", acl.Write, queueing.TopicName(b.Queue)); err != nil {
		return false, err
	}
	return c.service.Exchanges().Bind(sc, exchange, b)
}

// AlterBinding sets some attributes of a binding, and keeps the others. It needs what Bind does.
func (c Client) AlterBinding(sc *host.Scope, exchange, binding string, attributes map[string]string) error {
	if err := c.begin(sc, "AlterBinding", acl.Read, exchangeResource(exchange)); err != nil {
		return err
	}
	return c.service.Exchanges().AlterBinding(sc, exchange, binding, attributes, func(queue string) error {
		return c.authorize("AlterBinding", acl.Write, queueing.TopicName(queue))
	})
}

// Unbind removes a binding. It needs what Bind does.
func (c Client) Unbind(sc *host.Scope, exchange, binding string) error {
	if err := c.begin(sc, "Unbind", acl.Read, exchangeResource(exchange)); err != nil {
		return err
	}
	return c.service.Exchanges().Unbind(sc, exchange, binding, func(queue string) error {
		return c.authorize("Unbind", acl.Write, queueing.TopicName(queue))
	})
}

// Publish calls route for every binding that was confirmed before, and sends the messages that it returns with true to
// the bound queues. It returns nil once all copies are durable, and ErrUnknownOutcome if only some may be. Bindings
// whose queue was deleted are skipped. It needs Write on the exchange only.
func (c Client) Publish(sc *host.Scope, exchange string, route func(*Binding) (Message, bool)) error {
	if err := c.begin(sc, "Publish", acl.Write, exchangeResource(exchange)); err != nil {
		return err
	}
	if err := c.awaitQuota(sc, quota.Produce); err != nil {
		return err
	}
	return c.service.Exchanges().Publish(sc, exchange, func(b *Binding) (Message, bool) {
		m, routed := route(b)
		if routed {
			c.charge(quota.Produce, sizeOf(m.Key, m.Body, m.Headers))
		}
		return m, routed
	})
}
