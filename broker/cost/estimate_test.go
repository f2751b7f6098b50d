package cost_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

// steady returns a workload of 1 KiB messages at a fixed rate.
func steady(mibPerSecond float64, partitions, subscriptions int) cost.Workload {
	return cost.Workload{
		Topics: 1, PartitionsPerTopic: partitions, MessageSize: 1024, Subscriptions: subscriptions,
		Rates: []cost.RatePoint{{Messages: mibPerSecond * 1024}},
	}
}

func TestEstimateOfTheReferenceDay(t *testing.T) {
	prices, d := costfile.CNYPrices(), cost.DefaultDeployment()
	d.ControllerCapacity = 1
	e := cost.Estimate(costfile.ReferenceWorkload(), d, prices.Network)
	require.Empty(t, e.Warnings)
	require.Equal(t, 0, e.MinBrokers)
	require.Equal(t, 29, e.MaxBrokers, "at the peak four of the 128 partitions fit on each of 32 nodes")

	final := prices.Compare(e.Usage, cost.DefaultKafka(), cost.FinalBytes)
	require.InDelta(t, 63.585, final.Weir.OnDemand, 0.0005)
	require.InDelta(t, 93.715, final.Weir.Storage, 0.0005)
	require.InDelta(t, 2081.073, final.Kafka.Total, 0.0005, "2,081.061 with the bytes rounded to whole GiB")

	// The base load is half stored on average. The peaks add 540, 1,120 and 1,040 MiB/s for an hour, centred on
	// 05:45, 11:00 and 17:18:28.
	want := (80*24*12 + 540*18.25 + 1120*13 + 1040*(7-4.0/13)) * 3600 / 1024
	require.InEpsilon(t, want, e.Usage.Stored.GiBHours, 1e-5)
}

func TestEstimateSizesTheFleet(t *testing.T) {
	for _, c := range []struct {
		name     string
		workload cost.Workload
		change   func(*cost.Deployment)
		brokers  int
	}{
		{"the controllers suffice", steady(120, 120, 1), nil, 0},
		{"40 MiB/s for each node", steady(400, 400, 1), nil, 7},
		{"partitions are indivisible", steady(210, 10, 1), nil, 7},
		{"three subscriptions", steady(400, 400, 3), nil, 17},
		{"no subscription", steady(400, 400, 0), nil, 2},
		{"an object WAL", steady(400, 1200, 1), func(d *cost.Deployment) { d.ObjectWAL = true }, 12},
		{"a lower target", steady(400, 400, 1), func(d *cost.Deployment) { d.Target = 0.5 }, 13},
		{"weaker controllers", steady(400, 400, 1), func(d *cost.Deployment) { d.ControllerCapacity = 0.5 }, 9},
		{"idle, dedicated controllers", steady(0, 1, 1), func(d *cost.Deployment) { d.ControllerCapacity = 0 }, 1},
	} {
		d := cost.DefaultDeployment()
		d.ControllerCapacity = 1
		if c.change != nil {
			c.change(&d)
		}
		e := cost.Estimate(c.workload, d, 100*mib)
		require.Equal(t, []int{c.brokers, c.brokers}, []int{e.MinBrokers, e.MaxBrokers}, c.name)
		require.InDelta(t, 24*c.brokers, e.Usage.SpotHours, 1e-9, c.name)
		require.InDelta(t, 24*20*(3+c.brokers), e.Usage.VolumeGiBHours, 1e-9, c.name)
		require.Empty(t, e.Warnings, c.name)

		d.Spot = false
		require.InDelta(t, 24*(3+c.brokers), cost.Estimate(c.workload, d, 100*mib).Usage.OnDemandHours, 1e-9, c.name)
	}
}

func TestEstimateWarnsOfAPartitionThatExceedsABroker(t *testing.T) {
	e := cost.Estimate(steady(400, 2, 1), cost.DefaultDeployment(), 100*mib)
	require.Equal(t, 8, e.MaxBrokers)
	require.Len(t, e.Warnings, 1)
	require.Contains(t, e.Warnings[0], "at least 10")
}

func TestEstimateCountsRequests(t *testing.T) {
	d := cost.DefaultDeployment()
	puts := func(w cost.Workload) float64 { return cost.Estimate(w, d, 100*mib).Usage.Requests.Put / 86400 }
	require.InEpsilon(t, 1, puts(steady(64, 30, 1)), 1e-9, "full objects")
	require.InEpsilon(t, 0.3, puts(steady(1, 30, 1)), 1e-3, "each node uploads every 10 s")
	require.InEpsilon(t, 0.1, puts(steady(1, 1, 1)), 1e-3, "one node has the partition")
	d.ObjectWAL, d.ColdReads = true, 0.5
	require.InEpsilon(t, 1+30, puts(steady(64, 30, 1)), 1e-3, "each node writes its WAL every 100 ms")
	require.InEpsilon(t, 86400*200, cost.Estimate(steady(1024, 300, 2), d, 100*mib).Usage.Requests.Get, 1e-9)
}

func TestEstimateStoresWhatRetentionKeeps(t *testing.T) {
	for _, c := range []struct {
		retention        time.Duration
		final, meanOfDay float64 // in hours of traffic
	}{{6 * time.Hour, 6, 5.25}, {cost.Day, 24, 12}, {7 * cost.Day, 168, 156}, {3650 * cost.Day, 87600, 87588}} {
		d := cost.DefaultDeployment()
		d.Retention = c.retention
		stored := cost.Estimate(steady(1024, 300, 1), d, 100*mib).Usage.Stored
		require.InEpsilon(t, c.final*3600, stored.FinalGiB, 1e-9, c.retention)
		require.InEpsilon(t, c.meanOfDay*24*3600, stored.GiBHours, 1e-9, c.retention)
	}
	d := cost.DefaultDeployment()
	d.Retention = time.Hour
	stored := cost.Estimate(costfile.ReferenceWorkload(), d, 100*mib).Usage.Stored
	require.InEpsilon(t, 920.0*3600/1024, stored.FinalGiB, 1e-9, "the hour around the highest peak")
}

func TestEstimatedFleetCarriesThePeak(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, d := drawWorkload(t), cost.DefaultDeployment()
		d.Retention = time.Duration(rapid.Int64Range(1, 300_000).Draw(t, "retention")) * time.Second
		e := cost.Estimate(w, d, 100*mib)
		egress := w.PeakByteRate() * float64(w.Subscriptions+1)
		require.GreaterOrEqual(t, float64(e.MaxBrokers+3)*80*mib*(1+1e-6), egress)
		require.LessOrEqual(t, e.Usage.Stored.GiBHours, 24*e.Usage.Stored.FinalGiB*(1+1e-6)+1e-9)
	})
}

func TestEstimateInThreeZones(t *testing.T) {
	prices := costfile.CNYPrices()
	const overhead, unrouted = 0.002 * 4 / 3, 0.005 * 4 / 3
	for name, c := range map[string]struct {
		rate                     float64
		keyed, affinity, routing bool
		brokers                  int
		crossed, relayPuts       float64 // per produced byte; per second
	}{
		"neither":                {rate: 300, brokers: 8, crossed: 4.0 / 3},
		"affinity":               {rate: 300, affinity: true, brokers: 9, crossed: unrouted},
		"affinity with keys":     {rate: 300, keyed: true, affinity: true, brokers: 9, crossed: 2.0/3 + unrouted},
		"routing":                {rate: 300, keyed: true, routing: true, brokers: 15, crossed: overhead, relayPuts: 150},
		"nothing to route":       {rate: 300, affinity: true, routing: true, brokers: 9, crossed: overhead},
		"below the minimum rate": {rate: 2, routing: true, brokers: 6, crossed: 4.0/3 + overhead},
	} {
		w, d := steady(c.rate, 3000, 1), cost.DefaultDeployment()
		w.Keyed, d.Affinity, d.Routing.Enabled = c.keyed, c.affinity, c.routing
		d.Zones, d.ControllerCapacity = 3, 0
		d.Routing.MinRate = prices.RelayBreakEven(d.Routing.Interval)
		e := cost.Estimate(w, d, prices.Network)
		b, in := prices.Baselines(e.Usage, cost.DefaultKafka(), cost.FinalBytes), e.Usage.Traffic.InGiB
		require.Equal(t, c.brokers, e.MaxBrokers, name)
		require.InDelta(t, c.crossed, b.WeirTraffic.Total()/in, 1e-9, name)
		require.InDelta(t, c.relayPuts, e.Usage.Relay.Put/cost.Day.Seconds(), 1e-6, name)
		if c.keyed {
			require.Zero(t, b.Tiered.RackAware, name)
		} else {
			require.InDelta(t, 2*in*prices.CrossZone, b.Tiered.RackAware.Amount-b.Tiered.OneZone.Amount, 1e-6, name)
		}
	}
}
