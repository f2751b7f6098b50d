package objectwal

import (
	"math"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// savingsMax is for how long an idle log keeps earning tokens. It covers the bursts of a light load, and bounds what
// any period can cost beyond its share of the budget.
const savingsMax = time.Minute

// budget is a token bucket that bounds the request bill of a log. A PUT to the bucket costs one token, and an object
// in zonal stores less. An object may start while the balance is not negative. So a log with a light load never waits,
// and a busy one spends one token per interval.
//
// The balance starts at zero, so restarts earn nothing. Full objects start regardless of it, but take it no lower than
// minus one: after a flood of those, the next small object waits for one interval and no longer.
//
// The balance is stored as the time at which it is zero. It therefore needs no refilling, and stays valid when the
// interval changes. A budget does no I/O and takes no lock.
type budget struct {
	interval time.Duration // earns one token; 0 = there is no budget
	zeroAt   host.Time     // when the balance was, or will be, zero
}

// intervalOf converts PUTs per second to the time that earns one token.
func intervalOf(putsPerSecond float64) time.Duration {
	return time.Duration(math.Round(float64(time.Second) / putsPerSecond))
}

// setInterval changes the budget. Savings keep their duration, and a debt stays within one token.
func (b *budget) setInterval(interval time.Duration, now host.Time) {
	if interval == b.interval {
		return
	}
	if b.interval == 0 {
		b.zeroAt = now // nothing was saved without a budget
	}
	b.interval = interval
	b.zeroAt = min(b.zeroAt, now.Add(interval))
}

// due returns the time from which an object that is not full may start.
func (b *budget) due() host.Time {
	if b.interval == 0 {
		return 0
	}
	return b.zeroAt
}

// spend pays for an object that starts now.
func (b *budget) spend(now host.Time, tokens float64) {
	price := time.Duration(tokens * float64(b.interval))
	b.zeroAt = min(b.savedSince(now), now).Add(price) // the min forgives an earlier debt
}

// borrow pays for an object that starts now, and keeps an earlier debt of up to one token.
func (b *budget) borrow(now host.Time, tokens float64) {
	price := time.Duration(tokens * float64(b.interval))
	b.zeroAt = min(b.savedSince(now), now.Add(b.interval)).Add(price)
}

// savedSince returns the time since which the budget has been saving tokens, which is at most savingsMax ago. In debt,
// that time is in the future.
func (b *budget) savedSince(now host.Time) host.Time { return max(b.zeroAt, now.Add(-savingsMax)) }

// putsPerSecond returns the budget, or 0 if there is none.
func (b *budget) putsPerSecond() float64 {
	if b.interval == 0 {
		return 0
	}
	return float64(time.Second) / float64(b.interval)
}

// tokens returns the balance, or 0 if there is no budget.
func (b *budget) tokens(now host.Time) float64 {
	return now.Sub(b.savedSince(now)).Seconds() * b.putsPerSecond()
}
