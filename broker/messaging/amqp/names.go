package amqp

import (
	"cmp"
	"errors"
	"strings"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

var lineBreaks = strings.NewReplacer("\r", "", "\n", "")

// stripLineBreaks removes them from the names in a request, as RabbitMQ does when it declares, binds or deletes.
func (t *topology) stripLineBreaks(m *wire.Method) error {
	return cmp.Or(stripName(&m.Queue, t.lookUp), stripName(&m.Exchange, t.findExchange),
		stripName(&m.Destination, t.findExchange))
}

// stripName spares a name under which an earlier release has stored something.
func stripName[T any](name *string, find func(string) (T, error)) error {
	if !strings.ContainsAny(*name, "\r\n") {
		return nil
	}
	_, err := find(*name)
	if !errors.Is(err, bus.ErrNotFound) && !errors.Is(err, bus.ErrDenied) {
		return err
	}
	*name = lineBreaks.Replace(*name)
	return nil
}
