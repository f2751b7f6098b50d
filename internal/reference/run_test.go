package reference

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/cost"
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
func TestOverloadLeavesRecordsUndelivered(t *testing.T) {
	o := small(time.Minute, 600, 600)
	r := newRun(&o)
	r.cluster.fleet.SetUnavailable(true)
	report, err := r.execute()
	require.NoError(t, err)
	require.False(t, report.OK)
	require.Greater(t, report.Undelivered, int(report.Records/10))
	require.Zero(t, report.Lost+report.Duplicated+report.Violations, report.String())
	require.InDelta(t, 1, report.Utilisation.Max, 0.1)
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
		"network-mib-per-second":   func(o *Options) { o.Prices.Network = 10 * mib },
	} {
		o := Day()
		change(&o)
		_, err := Run(o)
		require.ErrorContains(t, err, want)
	}
}
