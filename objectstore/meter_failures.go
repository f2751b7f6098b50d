package objectstore

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// failureMemory is how long a run of failures stands after its last call. It exceeds the time between retries.
const failureMemory = 2 * time.Minute

// failureRun tracks calls that have failed with no success between them.
type failureRun struct {
	first, last atomic.Int64 // host.Time; first is 0 if the latest call succeeded
	denied      atomic.Bool  // of the latest failure
}

func (r *failureRun) record(start, now host.Time, err error) {
	switch {
	case errors.Is(err, host.ErrCancelled): // by the caller, as when a hedged read loses
	case err == nil, Definite(err) && !errors.Is(err, ErrTerminal):
		r.first.Store(0)
	default:
		if previous := host.Time(r.last.Swap(int64(now))); r.first.Load() == 0 || start.Sub(previous) > failureMemory {
			r.first.Store(int64(now))
		}
		r.denied.Store(errors.Is(err, ErrDenied))
	}
}

// Failing returns the time from the first to the latest failure if all recent writes, or all recent reads, have
// failed, and whether the store denied the latest. Deletes do not count, because a store may lock single objects.
func (m *Metered) Failing() (length time.Duration, denied bool) {
	for _, r := range []*failureRun{&m.writes, &m.reads} {
		first, last := host.Time(r.first.Load()), host.Time(r.last.Load())
		if first != 0 && m.clock.Now().Sub(last) <= failureMemory && last.Sub(first) > length {
			length, denied = last.Sub(first), r.denied.Load()
		}
	}
	return length, denied
}
