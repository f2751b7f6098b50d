package mems3

import (
	"math"
	"time"
)

// Latency says how long requests take. The zero Latency responds at once.
type Latency struct {
	Name           string
	FirstByte      time.Duration // the median of a request without a body
	BytesPerSecond float64       // of one request, in either direction; 0 is unlimited
	Tail           float64       // the p99 as a multiple of the median; 0 makes every request take the median
}

// Constant returns the store that takes 30 ms for every request.
func Constant() Latency { return Latency{Name: "30ms", FirstByte: 30 * time.Millisecond} }

// Zonal returns the stand-in for a single-zone store, which takes 6 ms for every request.
func Zonal() Latency { return Latency{Name: "6ms", FirstByte: 6 * time.Millisecond} }

// Realistic returns a store like a cloud bucket. An object of 4 MiB has a median of 82 ms and a p99 of 400 ms.
func Realistic() Latency {
	return Latency{Name: "realistic", FirstByte: 30 * time.Millisecond, BytesPerSecond: 80e6, Tail: 4.85}
}

// slowdown turns a standard normal sample into the factor by which one request differs from the median. Most of a
// request's time is fixed, as no real request is much faster than usual. The rest is log-normal.
func (l Latency) slowdown(normal float64) float64 {
	const fixed, normalP99 = 0.7, 2.326
	if l.Tail <= 1 {
		return 1
	}
	sigma := math.Log((l.Tail-fixed)/(1-fixed)) / normalP99
	return fixed + (1-fixed)*math.Exp(sigma*normal)
}

// until returns the time from the start of a request until it has transferred so many bytes.
func (l Latency) until(bytes int64, slowdown float64) time.Duration {
	seconds := l.FirstByte.Seconds()
	if l.BytesPerSecond > 0 {
		seconds += float64(bytes) / l.BytesPerSecond
	}
	return time.Duration(seconds * slowdown * float64(time.Second))
}
