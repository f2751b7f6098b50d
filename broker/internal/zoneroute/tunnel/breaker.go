package tunnel

import (
	"time"

	"github.com/weirmq/weir/host"
)

// A slow store may pass the small test object and fail the next full one, which stalls clients for lateAfter. So the
// pause before a test doubles while failures keep coming within relapseWithin of the previous pause.
const (
	pauseMin, pauseMax = time.Second, 32 * time.Second
	relapseWithin      = 10 * time.Second
)

// breaker is the circuit breaker for a link's relay objects. It does no I/O.
type breaker struct {
	err      error // why records go directly, or nil
	pause    time.Duration
	testFrom host.Time
}

func (b *breaker) wantsTest(now host.Time) bool { return b.err != nil && now >= b.testFrom }

// observe takes the outcome of an object. Only a test ends a failure, because any other was sealed before that.
func (b *breaker) observe(now host.Time, err error, isTest bool) {
	switch {
	case err == nil && isTest && b.wantsTest(now):
		b.err = nil
	case err != nil && !isTest && b.err == nil:
		if now.Sub(b.testFrom) > relapseWithin {
			b.pause = 0
		}
		b.pause = min(max(2*b.pause, pauseMin), pauseMax)
		b.err, b.testFrom = err, now.Add(b.pause)
	}
}
