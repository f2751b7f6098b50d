package omb

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	hdrhistogram "github.com/HdrHistogram/hdrhistogram-go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// latencies are the histograms of one latency: for the run, and for the current interval of each cursor.
type latencies struct {
	run       *hdrhistogram.Histogram
	intervals []*hdrhistogram.Histogram
}

const maxLatency = 2 * maxDuration

// newHistogram counts microseconds with three significant digits.
func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, maxLatency.Microseconds(), 3) }

func record(h *hdrhistogram.Histogram, latency time.Duration, count int64) {
	_ = h.RecordValues(min(max(latency, 0), maxLatency).Microseconds(), count) // fails only outside this range
}

func millisAt(h *hdrhistogram.Histogram, percentile float64) float64 {
	return float64(h.ValueAtPercentile(percentile)) / 1000
}

func summarize(h *hdrhistogram.Histogram) Latency {
	l := Latency{
		Count: h.TotalCount(), P50: millisAt(h, 50), P95: millisAt(h, 95), P99: millisAt(h, 99),
		P999: millisAt(h, 99.9), Max: float64(h.Max()) / 1000,
	}
	for tenths := 0; l.Count > 0 && tenths <= 50; tenths++ {
		percentile := 100 - 100*math.Pow(10, -float64(tenths)/10)
		l.Curve = append(l.Curve, Quantile{percentile, millisAt(h, percentile)})
	}
	return l
}

// counts are numbers of records.
type counts struct{ published, consumed, errors int64 }

// recorder collects the measurements of a run. Times count from its start. The run's histograms hold the records that
// were scheduled after the warm-up; throughput counts what completed between the warm-up and the end.
type recorder struct {
	epoch         time.Time // the start of the run is offset after it
	offset, end   atomic.Int64
	pending       atomic.Int64 // records that were sent and have no outcome yet
	warmup        time.Duration
	subscriptions int64

	mu                sync.Mutex
	publish, endToEnd latencies
	total, window     counts
	acknowledged      int64 // of those scheduled after the warm-up
	unsent            int64
	firstError        string
	interrupted       bool // the records that it cuts off count with the time that they have waited, but not as errors
	closed            bool
}

func (r *recorder) now() time.Duration     { return time.Since(r.epoch) - time.Duration(r.offset.Load()) }
func (r *recorder) endTime() time.Duration { return time.Duration(r.end.Load()) }

func (r *recorder) observe(l latencies, scheduled, now time.Duration) {
	for _, h := range l.intervals {
		record(h, now-scheduled, 1)
	}
	if scheduled >= r.warmup {
		record(l.run, now-scheduled, 1)
	}
}

func (r *recorder) inWindow(now time.Duration) bool { return now >= r.warmup && now < r.endTime() }

// published records the outcome of a send. A record that got no response counts with the time that it waited.
func (r *recorder) published(scheduled time.Duration, err error) {
	defer r.pending.Add(-1)
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	// The client may fail an abandoned record with its last network error.
	if _, rejected := errors.AsType[*kerr.Error](err); !rejected {
		r.observe(r.publish, scheduled, now)
	}
	if err != nil && r.interrupted {
		return
	}
	if errors.Is(err, kgo.ErrClientClosed) || errors.Is(err, context.Canceled) {
		err = errors.New("a record was not acknowledged by the end of the run")
	}
	if err != nil {
		r.countError(err)
		return
	}
	r.total.published++
	if r.inWindow(now) {
		r.window.published++
	}
	if scheduled >= r.warmup {
		r.acknowledged++
	}
}

// missed records what was due but never sent, with the time that it has waited.
func (r *recorder) missed(scheduled time.Duration, records int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if scheduled >= r.warmup && !r.closed {
		r.unsent += records
		record(r.publish.run, r.now()-scheduled, records)
	}
}

// consumed records the fetched records of a partition. It skips those before *next, which a rebalance has repeated.
func (r *recorder) consumed(records []*kgo.Record, next *int64) (probes int64) {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, rec := range records {
		if rec.Offset < *next || r.closed {
			continue
		}
		*next = rec.Offset + 1
		scheduled, ok := scheduledTime(rec)
		if !ok {
			probes++
			continue
		}
		r.observe(r.endToEnd, scheduled, now)
		r.total.consumed++
		if r.inWindow(now) {
			r.window.consumed++
		}
	}
	return probes
}

func (r *recorder) failed(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.countError(err)
	}
}

func (r *recorder) countError(err error) {
	if r.total.errors++; r.firstError == "" {
		r.firstError = err.Error()
	}
}

// backlog returns the acknowledged records that the subscriptions have yet to read.
func (r *recorder) backlog() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(0, r.total.published*r.subscriptions-r.total.consumed)
}

// cursor is the state of a recorder at its reader's previous sample, and the latencies since then.
type cursor struct {
	at time.Duration
	counts
	publish, endToEnd *hdrhistogram.Histogram
}

func (r *recorder) newCursor() *cursor {
	c := &cursor{publish: newHistogram(), endToEnd: newHistogram()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.publish.intervals = append(r.publish.intervals, c.publish)
	r.endToEnd.intervals = append(r.endToEnd.intervals, c.endToEnd)
	return c
}

// sample returns the interval since *from and advances it.
func (r *recorder) sample(from *cursor) Sample {
	backlog, now := r.backlog(), r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	elapsed := max(now-from.at, time.Microsecond).Seconds()
	s := Sample{
		Second: now.Seconds(), Backlog: backlog, Errors: r.total.errors,
		PublishRate: float64(r.total.published-from.published) / elapsed,
		ConsumeRate: float64(r.total.consumed-from.consumed) / elapsed,
		PublishP99:  millisAt(from.publish, 99), EndToEndP99: millisAt(from.endToEnd, 99),
	}
	from.at, from.counts = now, r.total
	from.publish.Reset()
	from.endToEnd.Reset()
	return s
}

// interrupt ends the run now.
func (r *recorder) interrupt() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.interrupted = true
	r.end.Store(int64(min(r.now(), r.endTime())))
}

// close stops recording and returns the totals.
func (r *recorder) close(messageSize int) Result {
	backlog, measured := r.backlog(), max(0, min(r.now(), r.endTime())-r.warmup).Seconds()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	res := Result{Seconds: measured, Acknowledged: r.acknowledged, FirstError: r.firstError, Summary: Summary{
		Publish: summarize(r.publish.run), EndToEnd: summarize(r.endToEnd.run),
		Errors: r.total.errors, Unsent: r.unsent, Unconsumed: backlog,
	}}
	if res.Interrupted = r.interrupted; r.interrupted {
		res.Unsent, res.Unconsumed = 0, 0
	}
	if measured > 0 {
		res.PublishRate, res.ConsumeRate = float64(r.window.published)/measured, float64(r.window.consumed)/measured
		res.PublishMiB = res.PublishRate * float64(messageSize) / (1 << 20)
	}
	return res
}
