package backoff

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// Slow is how long a drain or a failover waits for a small request before it sends it again. It is far above the usual
// latency of stores, controllers and brokers, and far below their timeouts.
const Slow = time.Second

// RepeatIfSlow calls do, and if that has no result after limit, cancels it and calls it once more. The second call has
// all the time that sc has. So a lost request costs limit instead of a timeout, and a slow server still gets to
// respond. do must be safe to repeat after an unknown outcome.
func RepeatIfSlow[T any](
	sc *host.Scope, clock host.Clock, limit time.Duration, do func(*host.Scope) (T, error),
) (T, error) {
	if sc == nil { // there can be no deadline
		return do(nil)
	}
	first, cancel := sc.Child(clock.Now().Add(limit))
	defer cancel()
	result, err := do(first)
	if err == nil || first.Err() == nil || sc.Err() != nil {
		return result, err
	}
	return do(sc)
}
