package bandwidth_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore/bandwidth"
)

const (
	mebibyte     = 1 << 20
	fetchMax     = 50 * mebibyte
	pacedRate    = 128 * mebibyte // of two processors
	pacerStarted = host.Time(time.Hour)
)

// backlogReader is a consumer that fetches again a round trip after each response.
type backlogReader struct {
	flow      bandwidth.Flow
	lag       int64
	inflow    int64 // bytes per second
	roundTrip time.Duration

	last, next, caughtUp host.Time
	read, largest        int64
	longestWait          time.Duration
}

// runReaders plays readers for d of virtual time, beside a producer if busy.
func runReaders(p *bandwidth.Pacer, d time.Duration, busy bool, readers ...*backlogReader) {
	for _, r := range readers {
		r.last, r.next = pacerStarted, pacerStarted
	}
	for {
		r := slices.MinFunc(readers, func(a, b *backlogReader) int { return int(a.next - b.next) })
		now := r.next
		if now.Sub(pacerStarted) >= d {
			return
		}
		if busy {
			p.Produced(now)
		}
		if resume := p.ResumeAt(&r.flow, now); resume > now {
			r.next, r.longestWait = resume, max(r.longestWait, resume.Sub(now))
			continue
		}
		inflow := int64(float64(r.inflow) * now.Sub(r.last).Seconds())
		bytes := min(r.lag+inflow, fetchMax, int64(p.Budget(&r.flow, now, 16)))
		r.lag, r.read, r.largest = r.lag+inflow-bytes, r.read+bytes, max(r.largest, bytes)
		if r.lag == 0 && r.caughtUp == 0 {
			r.caughtUp = now
		}
		p.Sent(&r.flow, now, bandwidth.Response{Bytes: bytes, Inflow: inflow, CaughtUp: r.lag == 0})
		r.last, r.next = now, now.Add(r.roundTrip)
	}
}

func newReaders(n int, r backlogReader) (readers []*backlogReader) {
	for range n {
		readers = append(readers, new(r))
	}
	return readers
}

func TestBacklogReadersShareTheRateInSmallResponses(t *testing.T) {
	for _, c := range []struct{ processors, readers int }{{0, 1}, {2, 10}, {16, 3}} {
		readers := newReaders(c.readers, backlogReader{lag: 1 << 50, roundTrip: time.Millisecond})
		runReaders(&bandwidth.Pacer{Processors: c.processors}, 10*time.Second, true, readers...)
		rate := int64(pacedRate / 2 * max(c.processors, 2))
		for _, r := range readers {
			assert.InEpsilon(t, 10*rate/int64(c.readers), r.read, 0.02, "%+v", c)
			assert.LessOrEqual(t, r.largest, rate/100, "%+v", c)
		}
	}
}

func TestABacklogReaderAloneIsNotPaced(t *testing.T) {
	p, r := &bandwidth.Pacer{}, &backlogReader{lag: 1 << 50, roundTrip: time.Millisecond}
	p.Produced(pacerStarted.Add(-time.Second))
	runReaders(p, time.Second, false, r)
	assert.EqualValues(t, 1000*fetchMax, r.read)
	assert.Zero(t, p.Load(pacerStarted, fetchMax))
}

func TestConsumersCatchUpWithABusyProducer(t *testing.T) {
	const outage = 10 // seconds
	for _, inflow := range []int64{5 * mebibyte, 300 * mebibyte} {
		for _, roundTrip := range []time.Duration{2 * time.Millisecond, 100 * time.Millisecond} {
			for _, n := range []int{1, 30} {
				t.Run(fmt.Sprint(inflow, roundTrip, n), func(t *testing.T) {
					readers := newReaders(n, backlogReader{lag: outage * inflow, inflow: inflow, roundTrip: roundTrip})
					runReaders(&bandwidth.Pacer{}, 21*time.Second, true, readers...)
					for _, r := range readers {
						assert.NotZero(t, r.caughtUp, "still %d bytes behind after twice the outage", r.lag)
					}
				})
			}
		}
	}
}

func TestNoReaderWaitsLongerThanHalfASecond(t *testing.T) {
	readers := newReaders(300, backlogReader{lag: 1 << 50, roundTrip: time.Millisecond})
	runReaders(&bandwidth.Pacer{}, 5*time.Second, true, readers...)
	for _, r := range readers {
		assert.LessOrEqual(t, r.longestWait, 500*time.Millisecond)
		assert.GreaterOrEqual(t, r.read, int64(9*mebibyte))
	}
}

func TestATailConsumerIsPacedOnlyAfterASecondBehind(t *testing.T) {
	var p bandwidth.Pacer
	var f bandwidth.Flow
	p.Sent(&f, pacerStarted, bandwidth.Response{Bytes: fetchMax, CaughtUp: true})
	behind := pacerStarted.Add(time.Minute) // it may poll rarely
	for i := range time.Duration(10) {
		now := behind.Add(i * 100 * time.Millisecond)
		p.Produced(now)
		assert.Zero(t, p.ResumeAt(&f, now))
		assert.Equal(t, math.MaxInt, p.Budget(&f, now, 1))
		p.Sent(&f, now, bandwidth.Response{Bytes: fetchMax})
	}
	assert.Less(t, p.Budget(&f, behind.Add(time.Second), 1), 2*mebibyte)
	assert.Equal(t, 10_000*4096, p.Budget(&f, behind.Add(time.Second), 10_000))
}

func TestReadAheadGrowsAtThePacedRate(t *testing.T) {
	var p bandwidth.Pacer
	now := pacerStarted
	for range pacedRate / (4 * mebibyte) {
		p.Produced(now)
		now = p.Load(now, 4*mebibyte)
	}
	assert.InEpsilon(t, time.Second, now.Sub(pacerStarted), 0.01)
}
