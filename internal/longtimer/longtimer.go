package longtimer

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// Timer is the name of one. The names are stored in plans.
type Timer string

// Simulator is implemented by the simulator's host.
type Simulator interface {
	StartTimer(t Timer, length time.Duration) time.Duration
	TimerPassed(t Timer, elapsed, length time.Duration) bool
	InjectExpiry(t Timer) bool
}

// Start returns how long a wait lasts that begins now, and that has the given length on a real host.
func (t Timer) Start(h host.Clock, length time.Duration) time.Duration {
	if s, ok := h.(Simulator); ok {
		return s.StartTimer(t, length)
	}
	return length
}

// Deadline returns when such a wait ends.
func (t Timer) Deadline(h host.Clock, length time.Duration) host.Time {
	return h.Now().Add(t.Start(h, length))
}

// Passed reports whether elapsed has reached the timer's length. It is for a limit that the caller polls.
func (t Timer) Passed(h host.Clock, elapsed, length time.Duration) bool {
	if s, ok := h.(Simulator); ok {
		return s.TimerPassed(t, elapsed, length)
	}
	return elapsed >= length
}

// InjectExpiry reports whether the caller is to act as if its wait had run out. That is so only in simulation, now and
// then, in the runs that shorten the timer. It is for a wait for memory or buffer space, which no length can make
// fire because the small loads of seeds hardly ever wait.
func (t Timer) InjectExpiry(h host.Clock) bool {
	s, ok := h.(Simulator)
	return ok && s.InjectExpiry(t)
}

// WriteDeadline is Deadline for a write to a connection. After InjectExpiry it has passed, so the write times out.
func (t Timer) WriteDeadline(h host.Clock, length time.Duration) host.Time {
	if t.InjectExpiry(h) {
		return h.Now()
	}
	return t.Deadline(h, length)
}
