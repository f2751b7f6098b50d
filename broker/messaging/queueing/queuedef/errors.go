package queuedef

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
)

// Errors, besides replica.ErrUnknownOutcome and forward.ErrUnavailable. Each comes with a text for the client.
var (
	ErrNotFound = errors.New("no such queue, group, exchange or binding")
	ErrConflict = errors.New("it exists with other settings")
	ErrInvalid  = errors.New("invalid request")
	ErrLimit    = errors.New("a limit or a setting of the cluster forbids it")

	ErrReceipt     = queue.ErrReceipt
	ErrNotInFlight = queue.ErrNotInFlight
)

// ErrFull means that a queue has refused a message for its length limit.
var ErrFull = errors.New("the queue has reached its length limit")

// ErrOverLimit means that a queue delivers no more until some of its messages are settled.
var ErrOverLimit = errors.New("the queue has too many messages in flight")

// ErrUnroutable means that no queue is bound for a dead letter or a delayed message.
var ErrUnroutable = errors.New("no queue takes the message")

// ErrNotProducer refuses to end a transaction.
var ErrNotProducer = errors.New("ending a transaction needs Write on the topic of its message")

// Invalid returns an ErrInvalid with a text for the client.
func Invalid(format string, args ...any) error {
	return replica.Explain(ErrInvalid, fmt.Sprintf(format, args...))
}

// NotFound returns the ErrNotFound of a kind of thing, such as "queue".
func NotFound(kind, name string) error {
	missing := &NamedError{Err: ErrNotFound, Kind: kind, Name: name}
	return replica.Explain(missing, fmt.Sprintf("the %s %.260q does not exist", kind, name))
}

// NamedError adds the kind and the stored name of what an error is about, for a protocol that has its own wording.
type NamedError struct {
	Err        error
	Kind, Name string
}

func (e *NamedError) Error() string { return e.Err.Error() }
func (e *NamedError) Unwrap() error { return e.Err }

// LimitTexts explain each limit. They continue a sentence that begins with the name of a queue.
var LimitTexts = [...]string{
	queue.LeaseLimit:  "has as many messages in flight as it may; delete some, or use more queues",
	queue.KeyLimit:    "has 120,000 messages waiting behind others of their groups; use more message groups",
	queue.MemoryLimit: "has no memory for more unacknowledged messages; acknowledge some, or raise --memory",
}

// LimitError returns the ErrOverLimit that explains a limit, or nil for queue.NoLimit.
func LimitError(limit queue.Limit) error {
	if limit == queue.NoLimit {
		return nil
	}
	return replica.Explain(ErrOverLimit, "the queue "+LimitTexts[limit])
}
