package backoff

import (
	"cmp"
	"math"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// Exponential is a sequence of delays that starts at Min and grows by Factor up to Max.
type Exponential struct {
	Min    time.Duration
	Max    time.Duration // 0 means no limit; takes precedence over Min
	Factor int           // at least 2, which is the default

	failures int
}

// Delay returns the delay after the n-th consecutive failure, counting from 1. It does not advance the sequence.
func (b Exponential) Delay(n int) time.Duration {
	delay, limit, factor := b.Min, cmp.Or(b.Max, math.MaxInt64), time.Duration(max(b.Factor, 2))
	for ; n > 1 && delay > 0; n-- {
		if delay > limit/factor {
			return limit
		}
		delay *= factor
	}
	return min(delay, limit)
}

// Next returns the next delay.
func (b *Exponential) Next() time.Duration {
	b.failures++
	return b.Delay(b.failures)
}

// Wait sleeps for the next delay. It returns early with the error of sc when sc ends.
func (b *Exponential) Wait(sc *host.Scope, clock host.Clock) error { return clock.Sleep(sc, b.Next()) }

// Reset restarts the sequence at Min.
func (b *Exponential) Reset() { b.failures = 0 }
