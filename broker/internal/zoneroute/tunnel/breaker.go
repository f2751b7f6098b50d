package tunnel

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// A slow store may pass the small test object and fail the next full one, which stalls clients for lateAfter. So the
// pause before a test doubles while failures keep coming within relapseWithin of the previous pause.
const (
	pauseMin, pauseMax = time.Second, 32 * time.Second
	relapseWithin      = 10 * time.Second
)

// breaker is the circuit breaker for a link's relay objects. Without it, every batch of records would wait for the
// store to time out before it was sent directly. It has three states:
//
//	closed     err is nil, and records may travel in relay objects
//	open       after a failed object: records go directly, until testFrom
//	half open  records still go directly, and the link sends empty test objects; one that arrives closes it
//
// It does no I/O, and Mux.mu guards it.
type breaker struct {
	err      error // why records go directly, or nil
	pause    time.Duration
	testFrom host.Time
}

func (b *breaker) wantsTest(now host.Time) bool { return b.err != nil && now >= b.testFrom }

// observe records the outcome of a relay object. Only a test object closes the breaker, because any other object was
// sealed before the failure and says nothing about the present.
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
