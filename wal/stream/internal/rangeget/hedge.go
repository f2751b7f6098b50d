package rangeget

import (
	"math/bits"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	hedgeDelayMin    = 50 * time.Millisecond
	hedgeDelayFirst  = time.Second // until a GET of that size has been measured
	hedgeIntervalMax = 4 * time.Second

	// The budget is a token bucket kept in units of time: one hedge per second and one per 20 successful GETs.
	hedgeCost   = time.Second
	hedgeRefund = hedgeCost / 20
	hedgeBurst  = 8 * hedgeCost
)

// hedgePolicy decides when a GET counts as slow, from the measured latency of GETs of a similar size. It also limits
// hedges with a token bucket: when the whole store is slow, every GET would otherwise be hedged, which would multiply
// the load. The tasks of all GETs share it, and mu guards its fields.
type hedgePolicy struct {
	mu      host.Mutex
	classes [7]latency // by size: below 256 KiB, then doubling
	fullAt  host.Time  // when the bucket is full again
}

// latency is a moving estimate of the duration of a GET, computed like TCP's round-trip time. A zero mean is unknown.
type latency struct{ mean, deviation time.Duration }

func (p *hedgePolicy) class(length int64) *latency {
	return &p.classes[min(bits.Len64(uint64(length)>>18), len(p.classes)-1)]
}

// delay returns how long a GET of length bytes may run before it is hedged.
func (p *hedgePolicy) delay(length int64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.class(length)
	if l.mean == 0 {
		return hedgeDelayFirst
	}
	return max(hedgeDelayMin, 2*l.mean, l.mean+4*l.deviation)
}

// observe records a successful GET.
func (p *hedgePolicy) observe(length int64, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fullAt = p.fullAt.Add(-hedgeRefund)
	l := p.class(length)
	if l.mean == 0 {
		*l = latency{took, took / 2}
		return
	}
	l.deviation += ((took - l.mean).Abs() - l.deviation) / 4
	l.mean += (took - l.mean) / 8
}

// allow takes one hedge from the budget.
func (p *hedgePolicy) allow(now host.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	fullAt := max(p.fullAt, now).Add(hedgeCost)
	if fullAt.Sub(now) > hedgeBurst {
		return false
	}
	p.fullAt = fullAt
	return true
}
