package stats

import (
	"sync/atomic"
	"time"
)

// latencyBounds are the inclusive upper bounds of all buckets but the last.
var latencyBounds = [...]time.Duration{
	100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond,
	10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute,
}

// Buckets counts durations by size.
type Buckets struct {
	counts [len(latencyBounds) + 1]atomic.Uint64
}

// Observe counts one duration.
func (b *Buckets) Observe(d time.Duration) {
	i := 0
	for i < len(latencyBounds) && d > latencyBounds[i] {
		i++
	}
	b.counts[i].Add(1)
}

// Cumulative returns the number of observations, and how many are at or below each bound in seconds.
func (b *Buckets) Cumulative() (total uint64, byBound map[float64]uint64) {
	byBound = make(map[float64]uint64, len(latencyBounds))
	for i, bound := range latencyBounds {
		total += b.counts[i].Load()
		byBound[bound.Seconds()] = total
	}
	return total + b.counts[len(latencyBounds)].Load(), byBound
}

// Histogram is Buckets with the sum of the durations.
type Histogram struct {
	Buckets
	Nanos atomic.Int64
}

// Observe counts one duration.
func (h *Histogram) Observe(d time.Duration) {
	h.Buckets.Observe(d)
	h.Nanos.Add(int64(d))
}
