package amqp

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
)

// One reply code has many causes, which libraries tell apart by fragments of RabbitMQ's reply texts. So a text begins
// with that fragment, and weir's own advice follows it.

// label returns how a reply text names a queue or an exchange.
func (t *topology) label(kind, name string) string {
	return fmt.Sprintf("%s '%s' in vhost '%s'", kind, name, t.vhost.Name)
}

// storedLabel is label for a name that has the prefixes of the tenant and the virtual host.
func (c *conn) storedLabel(kind, stored string) string {
	return c.label(kind, strings.TrimPrefix(c.client.Namespace.Strip(stored), c.vhost.Prefix()))
}

// refusalOf is refusal for the error of a method of the channel. It gives the errors of package bus their reply texts.
func (ch *channel) refusalOf(method wire.MethodID, err error) *wire.Error {
	c := ch.c
	why := *refusal(err)
	named, isNamed := errors.AsType[*queuedef.NamedError](err)
	denied, isDenied := errors.AsType[*access.DeniedError](err)
	switch {
	case isDenied:
		why.Reason = c.describeDenial(method, denied.Right) + ": " + why.Reason
	case isNamed && errors.Is(err, bus.ErrNotFound):
		why.Reason = "no " + c.storedLabel(named.Kind, named.Name)
	case isNamed && errors.Is(err, bus.ErrInternalExchange):
		why.Reason = "cannot publish to internal " + c.storedLabel(named.Kind, named.Name)
	case isNamed && errors.Is(err, bus.ErrConflict):
		why.Reason = c.storedLabel(named.Kind, named.Name) + " in use"
	// A leader that finds its queue deleted does not name it.
	case errors.Is(err, bus.ErrNotFound) && queuePermissions[method] != "":
		why.Reason = "no " + c.label("queue", cmp.Or(c.method.Queue, ch.lastQueue))
	}
	return &why
}

// queuePermissions has the methods that name a queue, with the permission on it that RabbitMQ requires.
var queuePermissions = map[wire.MethodID]string{
	wire.QueueDeclare: "configure", wire.QueueDelete: "configure", wire.QueueBind: "write", wire.QueueUnbind: "write",
	wire.QueuePurge: "read", wire.BasicConsume: "read", wire.BasicGet: "read",
}

func (c *conn) describeDenial(method wire.MethodID, lacked access.Right) string {
	permission := cmp.Or(queuePermissions[method], "configure")
	if lacked.Operation == acl.Read || lacked.Operation == acl.Write {
		permission = strings.ToLower(lacked.Operation.String())
	}
	subject := c.storedLabel("queue", lacked.Name)
	if name, isExchange := strings.CutPrefix(c.client.Namespace.Strip(lacked.Name), queuedef.ExchangePrefix); isExchange {
		subject = c.storedLabel("exchange", c.client.Namespace.Add(name))
	}
	return fmt.Sprintf("%s access to %s refused for user '%s'", permission, subject, c.client.User())
}
