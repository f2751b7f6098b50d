package reference

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/sim"
)

// small returns a run of 16 partitions at the given MiB/s, one point per interval.
func small(interval time.Duration, rates ...float64) Options {
	o := Day()
	o.Workload.PartitionsPerTopic, o.Workload.Rates = 16, nil
	for i, rate := range rates {
		point := cost.RatePoint{At: time.Duration(i) * interval, Messages: rate * mib / float64(o.Workload.MessageSize)}
		o.Workload.Rates, o.To = append(o.Workload.Rates, point), point.At
	}
	o.SpotLosses, o.ByteScale = 0, byteScaleMax
	return o
}

// Three controllers deliver at most 150 MiB/s, and no instance boots in time.
func TestOverloadFailsOnService(t *testing.T) {
	o := small(time.Minute, 60, 600, 600)
	o.ControllerCapacity = 1
	r := newRun(&o)
	r.cluster.fleet.SetUnavailable(true)
	report, err := r.execute()
	require.NoError(t, err)
	require.False(t, report.OK)
	require.Greater(t, report.ExpiredBlocked, report.Records/10)
	require.InDelta(t, maxBlock.Seconds(), report.Blocked.Max, 0.1)
	require.Greater(t, report.Backlog, 60)
	require.Zero(t, report.Lost+report.Duplicated+report.Undelivered+report.Violations, report.String())
	require.InDelta(t, 1, report.Utilisation.Max, 0.1)
	require.Regexp(t, `^FAIL on service: \d+ records expired \(--max-expired 0\); lag p99 `, report.Outcome())
}

func TestLossesFallWhereSpotBrokersAreNeeded(t *testing.T) {
	o := Day()
	o.ControllerCapacity = 1
	times := drawLosses(&o, sim.New(sim.Config{Seed: 1}).Rand("test"))
	require.Len(t, times, 20)
	require.IsNonDecreasing(t, times)
	for _, at := range times {
		require.Greater(t, o.Workload.ByteRate(at.Truncate(time.Minute)), 120.0*mib)
	}
	o.Prices.Network *= 100
	require.Empty(t, drawLosses(&o, nil))
}

func TestOnlyRecordValuesAreScaled(t *testing.T) {
	value := encodeValue(7)
	p := append(append(make([]byte, 100), value[:]...), value[:]...)
	require.EqualValues(t, 100+2*4*mib, byteScale(1<<15).realSize(p))
	require.EqualValues(t, 100, byteScale(1<<15).realSize(p[:100]))
	require.EqualValues(t, 100+2*8*mib, byteScale(1<<16).wireSize(sim.OpStorePut, p))
	require.EqualValues(t, len(p)+getBytesMax, byteScale(1<<16).wireSize(sim.OpStoreGet, p))

	got, ok := decodeValue(value[:])
	require.True(t, ok)
	require.EqualValues(t, 7, got)
	value[valueBytes-1]++
	_, ok = decodeValue(value[:])
	require.False(t, ok)
}

func TestInvalidOptions(t *testing.T) {
	for want, change := range map[string]func(*Options){
		"--controller-capacity 60": func(o *Options) { o.ControllerCapacity = 60 },
		"--byte-scale 10000":       func(o *Options) { o.ByteScale = 10000 },
		"--byte-scale 1:":          func(o *Options) { o.ByteScale = 1 },
		"--from 24:00":             func(o *Options) { o.From = o.To },
		"--detach -1s":             func(o *Options) { o.Cloud.Detach = -time.Second },
		`--store "s3"`:             func(o *Options) { o.Store = "s3" },
		"--zones 4":                func(o *Options) { o.Zones = 4 },
		"need several zones":       func(o *Options) { o.Routing = true },
		"--producer-linger":        func(o *Options) { o.Linger = time.Second },
		"--producer-buffer needs":  func(o *Options) { o.Buffer = bufferBytes },
		"records of 4 MiB; raise":  func(o *Options) { o.Zones, o.Buffer = 3, 8*mib },
		"less skew":                func(o *Options) { o.Workload.Skew = 2 },
		"12800 partitions":         func(o *Options) { o.Workload.Topics = 100 },
		"404 producers":            func(o *Options) { o.Workload.Subscriptions = 100 },
		"less traffic than":        func(o *Options) { o.Workload.Rates = []cost.RatePoint{{}} },
		"raise --byte-scale":       func(o *Options) { o.ByteScale, o.Workload.Subscriptions = byteScaleMin, 2 },
		"network-mib-per-second":   func(o *Options) { o.Prices.Network = 10 * mib },
	} {
		o := Day()
		change(&o)
		_, err := Run(o)
		require.ErrorContains(t, err, want)
	}
}

func TestBuiltInWorkloads(t *testing.T) {
	for name, c := range map[string]struct {
		gib  float64
		from string // of the short form
	}{
		"reference-day": {16242, "09:55"}, "flat": {16242, "00:00"}, "daily-cycle": {16242, "07:55"},
		"step": {7594, "08:55"}, "skewed": {16242, "07:55"}, ZonedWorkload: {16242, "09:55"},
	} {
		require.Contains(t, WorkloadNames, name)
		w, err := LoadWorkload(name)
		require.NoError(t, err)
		require.Empty(t, w.Warnings)
		require.InDelta(t, c.gib, w.Traffic().InGiB, 1, name)
		require.Equal(t, name == "skewed", w.Keyed)
		day, short := Day(), ShortOf(w)
		day.Workload = w
		require.NoError(t, errors.Join(day.Validate(), short.Validate()))
		require.Equal(t, c.from, Clock(int(short.From.Minutes())), name)
	}
	_, err := LoadWorkload("stepp")
	require.ErrorContains(t, err, "step or skewed")
}

func TestEachBoundFailsARun(t *testing.T) {
	for flag, spoil := range map[string]func(*Report, *Verdict){
		"--max-expired 0":  func(_ *Report, v *Verdict) { v.Expired = 1 },
		"--max-lag-p99 5s": func(r *Report, _ *Verdict) { r.Lag.P99 = 5.01 },
		"--max-lag 2m0s":   func(r *Report, _ *Verdict) { r.Lag.Max = 121 },
		"--max-wait 2m0s":  func(r *Report, _ *Verdict) { r.Wait.Max = 121 },
	} {
		r, o, v := &Report{Lag: Distribution{P99: 5, Max: 120}}, Day(), Verdict{Records: 1}
		r.finish(&o, v, nil)
		require.True(t, r.OK)
		spoil(r, &v)
		r.finish(&o, v, nil)
		require.False(t, r.OK)
		require.Len(t, r.Breaches, 1)
		require.Contains(t, r.Outcome(), flag)
	}
}
