package callsite

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// Site names the caller of an internal call. The names are stored in plans.
type Site string

// Effect is what a Fault does to a call.
type Effect uint8

// The effects.
const (
	None         Effect = iota
	Refused             // the call is not applied, and its error says so
	RequestLost         // the call is not applied, but its outcome is unknown to the caller
	SlowRequest         // the call is applied after Delay
	SlowResponse        // the call returns Delay after it was applied
	AppliedLate         // the outcome is unknown to the caller, and the call is applied Delay after it has returned
	ResponseLost        // the call is applied, but its outcome is unknown to the caller
)

// Fault is what happens to one call. The zero value is nothing.
type Fault struct {
	Effect Effect
	Delay  time.Duration
	// Last makes the error match ErrLastAttempt.
	Last bool
}

// ErrLastAttempt tells a retry loop to act as if its time were up. The caller of a loop that retries for half a minute
// would otherwise never see an error.
var ErrLastAttempt = errors.New("no time is left for another attempt")

// Injector is implemented by the simulator's host.
type Injector interface {
	// InternalCall may end the process.
	InternalCall(site Site) Fault
}

// Begin marks the start of a call and returns its fault. The calling task must hold no mutex.
func Begin(h host.Host, site Site) Fault {
	if i, ok := h.(Injector); ok {
		return i.InternalCall(site)
	}
	return Fault{}
}

// Call is an internal call with a result of type R.
type Call[R any] struct {
	Host host.Host
	// Refused and Unknown are the errors of a real call that was not applied, and of one that may be.
	Refused, Unknown error
	// Run makes the call. Unless that is Queued, it may outlast Inject, and must share no memory with the caller.
	Run func(*host.Scope) (R, error)
	// Queued is set for a call that enters a queue of this process. Later calls cannot overtake it there, so only the
	// wait for it can time out.
	Queued bool
	// Any other request may arrive late. It then runs in the scope Background, or the host's, for up to Timeout.
	Background *host.Scope
	Timeout    time.Duration
}

// Inject makes the call under a fault. A delay ends with sc.
func (c Call[R]) Inject(sc *host.Scope, f Fault) (R, error) {
	var none R
	switch f.Effect {
	case None:
		return c.Run(sc)
	case Refused:
		return none, f.explain(c.Refused)
	case SlowRequest:
		if c.Host.Sleep(sc, f.Delay) == nil {
			return c.Run(sc)
		}
	case SlowResponse:
		result, err := c.Run(sc)
		if c.Host.Sleep(sc, f.Delay) == nil {
			return result, err
		}
	case AppliedLate:
		c.abandon(sc, f.Delay)
	case ResponseLost:
		_, _ = c.Run(sc) // the caller learns neither
	case RequestLost:
	}
	if err := sc.Err(); err != nil {
		return none, fmt.Errorf("%w: %w", c.Unknown, err)
	}
	return none, f.explain(c.Unknown)
}

// abandon starts the call and does not wait for its effect.
func (c Call[R]) abandon(sc *host.Scope, delay time.Duration) {
	if c.Queued {
		c.runFor(sc, time.Nanosecond)
		return
	}
	c.Host.Go(c.Background, "callsite.late", func(sc *host.Scope) {
		if c.Host.Sleep(sc, delay) == nil {
			c.runFor(sc, c.Timeout)
		}
	})
}

func (c Call[R]) runFor(sc *host.Scope, timeout time.Duration) {
	sc, cancel := sc.Child(c.Host.Now().Add(timeout))
	defer cancel()
	_, _ = c.Run(sc) // the caller learns neither
}

func (f Fault) explain(err error) error {
	if f.Last {
		return fmt.Errorf("injected fault: %w: %w", err, ErrLastAttempt)
	}
	return fmt.Errorf("injected fault: %w", err)
}
