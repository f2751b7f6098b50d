package stats

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// LogLimiter limits the rate of log lines that anyone on the network can cause. It takes no lock.
type LogLimiter struct {
	Lines    int64 // in each Interval
	Interval time.Duration

	until   atomic.Int64 // the host.Time at which the interval ends
	count   atomic.Int64 // events in the interval
	omitted atomic.Int64 // events since the last line
}

// Admit reports whether to log an event, and how many were omitted before it.
func (l *LogLimiter) Admit(now host.Time) (omitted int64, ok bool) {
	if until := l.until.Load(); int64(now) >= until && l.until.CompareAndSwap(until, int64(now.Add(l.Interval))) {
		l.count.Store(0)
	}
	if l.count.Add(1) > l.Lines {
		l.omitted.Add(1)
		return 0, false
	}
	return l.omitted.Swap(0), true
}
