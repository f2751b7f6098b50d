package hedge

import (
	"math/bits"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// minDelay is near the 99th percentile of a small S3 PUT, so that a healthy store sees few hedges.
	minDelay = 200 * time.Millisecond
	// maxDelay is AWS's advice for retrying small requests.
	maxDelay = 2 * time.Second
	// Two responses that each took over slowAnswer, within maxDelay of each other, show a full link or a slow store. A
	// hedge (a duplicate of a slow request) would then only take bandwidth from the original.
	slowAnswer = time.Second
	// Until a request of similar size has been measured, the delay is firstDelay plus the transfer at firstRate.
	firstDelay = 400 * time.Millisecond
	firstRate  = 16 << 20 // bytes per second

	// The budget is a token bucket kept in units of time: one hedge per second and one per 20 answered calls. The
	// burst covers two hedges for each of the eight PUTs that an object WAL has in flight below its full speed.
	hedgeCost    = time.Second
	answerRefund = hedgeCost / 20
	burst        = 16 * hedgeCost
)

// latencies holds an estimate for each size class: below 256 KiB, then doubling.
type latencies [7]latency

// latency is a moving estimate, as TCP keeps of round trips.
type latency struct{ mean, deviation time.Duration }

func (l *latencies) class(size int64) *latency {
	return &l[min(bits.Len64(uint64(size)>>18), len(l)-1)] // 2^18 is 256 KiB
}

// policy decides when a request counts as slow, from the measured latency of requests of a similar size, and whether it
// may be hedged. When the whole store or the link is slow, hedging every request would only add load, so hedges come
// out of a token bucket and pause after two slow responses in a row. All calls of one Store share it.
type policy struct {
	mu          host.Mutex // guards the fields below
	puts, gets  latencies
	fullAt      host.Time // when the budget is full again
	slowAt      host.Time // of the last slow answer
	pausedUntil host.Time
}

// delay returns after how long a request of size bytes is slow.
func (p *policy) delay(of *latencies, size int64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := of.class(size)
	if l.mean == 0 {
		return min(firstDelay+time.Duration(size)*time.Second/firstRate, maxDelay)
	}
	return min(max(minDelay, 3*l.mean, l.mean+4*l.deviation), maxDelay)
}

// observe adds a sample. It is capped, so that one outage does not keep the delay high for long.
func (p *policy) observe(of *latencies, size int64, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	took = min(took, maxDelay)
	l := of.class(size)
	if l.mean == 0 {
		*l = latency{mean: took, deviation: took / 2}
		return
	}
	l.deviation += ((took - l.mean).Abs() - l.deviation) / 4
	l.mean += (took - l.mean) / 8
}

// take takes one hedge from the budget, if it has one.
func (p *policy) take(now host.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	fullAt := max(p.fullAt, now).Add(hedgeCost)
	if fullAt.Sub(now) > burst || now < p.pausedUntil {
		return false
	}
	p.fullAt = fullAt
	return true
}

func (p *policy) noteSlowAnswer(now host.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.slowAt != 0 && now.Sub(p.slowAt) < maxDelay {
		p.pausedUntil = now.Add(maxDelay)
	}
	p.slowAt = now
}

func (p *policy) refund(amount time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fullAt = p.fullAt.Add(-amount)
}
