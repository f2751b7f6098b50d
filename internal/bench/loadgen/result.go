package loadgen

import (
	"fmt"
	"slices"
)

// Latency summarizes a histogram.
type Latency struct {
	Count int64      `json:"count"`
	P50   float64    `json:"p50Ms"`
	P95   float64    `json:"p95Ms"`
	P99   float64    `json:"p99Ms"`
	P999  float64    `json:"p999Ms"`
	Max   float64    `json:"maxMs"`
	Curve []Quantile `json:"curve,omitempty"`
}

// Quantile is a point of a latency distribution.
type Quantile struct {
	Percentile float64 `json:"percentile"`
	Millis     float64 `json:"ms"`
}

// Sample is an interval of a run. Rates are records per second. A percentile is 0 if no record completed in it.
type Sample struct {
	Second      float64 `json:"second"` // the end of the interval, from the start of the warm-up
	TargetRate  float64 `json:"targetRate"`
	PublishRate float64 `json:"publishRate"`
	ConsumeRate float64 `json:"consumeRate"`
	PublishP99  float64 `json:"publishP99Ms"`
	EndToEndP99 float64 `json:"endToEndP99Ms"`
	Backlog     int64   `json:"backlog"`
	Errors      int64   `json:"errors"` // so far
}

// String returns the sample as a progress line.
func (s Sample) String() string {
	millis := func(p99 float64) string {
		if p99 == 0 {
			return "-"
		}
		return fmt.Sprintf("%.1fms", p99)
	}
	return fmt.Sprintf("%.0fs pub %.0f/s p99 %s, sub %.0f/s p99 %s, backlog %d, errors %d",
		s.Second, s.PublishRate, millis(s.PublishP99), s.ConsumeRate, millis(s.EndToEndP99), s.Backlog, s.Errors)
}

// Summary has the figures by which clusters are compared.
type Summary struct {
	PublishRate float64 `json:"publishRate"`
	PublishMiB  float64 `json:"publishMiBPerSecond"`
	ConsumeRate float64 `json:"consumeRate"`
	Publish     Latency `json:"publishLatency"`
	EndToEnd    Latency `json:"endToEndLatency"`
	MaxBacklog  int64   `json:"maxBacklog"`
	Errors      int64   `json:"errors"`
	Unsent      int64   `json:"unsent"`     // due, but not sent by the end of the drain
	Unconsumed  int64   `json:"unconsumed"` // acknowledged, but not received by the end of the drain
}

// Result is one run.
type Result struct {
	Summary
	Seconds      float64  `json:"seconds"` // without the warm-up and the drain
	Acknowledged int64    `json:"acknowledged"`
	FirstError   string   `json:"firstError,omitempty"`
	Interrupted  bool     `json:"interrupted,omitempty"`
	Samples      []Sample `json:"samples"`

	Unacknowledged int64 `json:"-"` // those of the errors that had only been waiting when the drain ended
	// BackedUp says that the load had a rate which was not sustained: messages were left after the drain, or the
	// producers' backlog grew throughout the window.
	BackedUp bool `json:"-"`
}

// Err returns the first error of the clients. Messages that were only late are no error.
func (r Result) Err() error {
	if failed := r.Errors - r.Unacknowledged; failed > 0 {
		return fmt.Errorf("%d errors, the first: %s", failed, r.FirstError)
	}
	return nil
}

// Order returns the indexes of n servers for a round. Each round starts one later, so that drift favours none.
func Order(round, n int) []int {
	order := make([]int, n)
	for i := range order {
		order[i] = (round + i) % n
	}
	return order
}

// Median returns the median of a figure over items, which must not be empty.
func Median[T any, N int64 | float64](items []T, figure func(T) N) N {
	values := make([]N, len(items))
	for i, item := range items {
		values[i] = figure(item)
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// Combine returns the median of each figure. It adds up the failures, which a median would hide.
func Combine(rounds []Result) Summary {
	latency := func(of func(Result) Latency) Latency {
		return Latency{
			Count: Median(rounds, func(r Result) int64 { return of(r).Count }),
			P50:   Median(rounds, func(r Result) float64 { return of(r).P50 }),
			P95:   Median(rounds, func(r Result) float64 { return of(r).P95 }),
			P99:   Median(rounds, func(r Result) float64 { return of(r).P99 }),
			P999:  Median(rounds, func(r Result) float64 { return of(r).P999 }),
			Max:   Median(rounds, func(r Result) float64 { return of(r).Max }),
		}
	}
	s := Summary{
		PublishRate: Median(rounds, func(r Result) float64 { return r.PublishRate }),
		PublishMiB:  Median(rounds, func(r Result) float64 { return r.PublishMiB }),
		ConsumeRate: Median(rounds, func(r Result) float64 { return r.ConsumeRate }),
		MaxBacklog:  Median(rounds, func(r Result) int64 { return r.MaxBacklog }),
		Publish:     latency(func(r Result) Latency { return r.Publish }),
		EndToEnd:    latency(func(r Result) Latency { return r.EndToEnd }),
	}
	for _, r := range rounds {
		s.Errors, s.Unsent, s.Unconsumed = s.Errors+r.Errors, s.Unsent+r.Unsent, s.Unconsumed+r.Unconsumed
	}
	return s
}
