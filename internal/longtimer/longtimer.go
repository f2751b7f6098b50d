package longtimer

import (
	"time"

	"github.com/weirmq/weir/host"
)

// Timer is the name of one. The names are stored in plans.
type Timer string

// Simulator is implemented by the simulator's host.
type Simulator interface {
	StartTimer(t Timer, length time.Duration) time.Duration
	TimerPassed(t Timer, elapsed, length time.Duration) bool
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
