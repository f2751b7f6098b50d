package access

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// loggedCharsMax bounds a client's text in a line of the log. It holds the longest name of a queue or a user.
const loggedCharsMax = 1024

// Change is an administrative change: one to anything but the flow of messages.
type Change struct {
	Action string // such as "PurgeQueue", in every protocol
	Name   string // of what is changed, as an operator without a tenant sees it
	Detail string // may be empty; never a secret
}

// OffsetReset is the Change that moves a group to an offset.
func OffsetReset(group, topic string, partition int32, offset int64) Change {
	return Change{"ResetOffset", group, fmt.Sprintf("topic %s, partition %d to offset %d", topic, partition, offset)}
}

// unconfirmed are the errors after which a change may have taken effect.
var unconfirmed = []error{
	replica.ErrTimeout, replica.ErrUnknownOutcome, replica.ErrNotLeader, coordinator.ErrNotAvailable,
	coordinator.ErrNotCoordinator, host.ErrTimeout, host.ErrCancelled,
}

// LogChange logs who has made a change and from where, unless its outcome shows that it was refused. Unlike denials,
// these lines have no rate limit: an audit needs all of them, and each change has cost a durable write anyway.
func (c *Client) LogChange(change Change, outcome error) {
	if outcome != nil && !slices.ContainsFunc(unconfirmed, func(err error) bool { return errors.Is(outcome, err) }) {
		return
	}
	attributes := []slog.Attr{
		slog.String("request", change.Action),
		slog.String("name", fmt.Sprintf("%.*s", loggedCharsMax, change.Name)),
		slog.String("detail", fmt.Sprintf("%.*s", loggedCharsMax, change.Detail)),
		slog.String("principal", c.Principal),
		slog.String("access_key", c.key),
		slog.String("tenant", c.Namespace.Name()),
		slog.String("client", c.Host),
		slog.String("listener", c.Listener),
		slog.Bool("confirmed", outcome == nil),
	}
	attributes = slices.DeleteFunc(attributes, func(a slog.Attr) bool { return a.Value.String() == "" })
	sup := c.control.deps.Supervisor
	sup.Host.Log().LogAttrs(sup.Root, slog.LevelInfo, "change requested by a user", attributes...)
}
