package cost_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

func TestBaselinesOfARoundExample(t *testing.T) {
	prices := roundPrices
	prices.Controller = 0.5
	usage := cost.Usage{
		Hours: 10, OnDemandHours: 40, ControllerHours: 30,
		Stored:  cost.Size{FinalGiB: 80},
		Traffic: cost.Traffic{InGiB: 30, OutGiB: 60, PeakIn: 80 * mib, PeakOut: 160 * mib, PeakHourGiB: 8, Zones: 1},
	}
	b := prices.Baselines(usage, cost.DefaultKafka(), cost.FinalBytes)
	require.Equal(t, 3, b.Zones)
	require.Equal(t, []int{4, 4, 5}, []int{b.Published.Brokers, b.SmallControllers.Brokers, b.Tiered.Brokers})
	// Across three zones, 20 GiB from producers, 40 to consumers and 60 to followers cost 10, 20 and 30.
	const weir = 10*4 + 30*0.5 + 8
	for i, want := range [][3]float64{
		{weir, 30, 30}, {7*40 + 300, 60, 40}, {4*40 + 15 + 300, 60, 40}, {5*40 + 15 + 30 + 8, 60, 40},
	} {
		s := b.Systems()[i]
		inOne, across, fetching := want[0], want[0]+want[1], want[0]+want[2]
		require.InDeltaSlice(t,
			[]float64{inOne, inOne / weir, across, across / (weir + 30), fetching, fetching / (weir + 30)},
			[]float64{
				s.OneZone.Amount, s.OneZone.Ratio, s.AcrossZones.Amount, s.AcrossZones.Ratio,
				s.FollowerFetching.Amount, s.FollowerFetching.Ratio,
			}, 1e-9, s.Name)
	}
	require.Equal(t, prices.Compare(usage, cost.DefaultKafka(), cost.FinalBytes).Kafka, b.Published.Bill)
}

func TestTieredKafkaKeepsNoMoreThanIsRetained(t *testing.T) {
	usage := cost.Usage{Hours: 10, Stored: cost.Size{FinalGiB: 80}, Traffic: cost.Traffic{InGiB: 40}}
	for hours, localGiB := range map[float64]float64{0.25: 1, 1: 4, 100: 80} {
		k := cost.DefaultKafka()
		k.LocalHours = hours
		require.InDelta(t, localGiB*3.75, roundPrices.Baselines(usage, k, cost.FinalBytes).Tiered.Bill.Volumes, 1e-9)
	}
}

func TestFollowerFetchingNeedsAReplicaInTheConsumersZone(t *testing.T) {
	for zones, want := range map[int]cost.CrossZone{
		2: {Producers: 30, Replication: 80}, 3: {Producers: 40, Replication: 120},
		6: {Producers: 50, Replication: 120, Consumers: 60},
	} {
		usage := cost.Usage{Hours: 1, Traffic: cost.Traffic{InGiB: 60, OutGiB: 120, Zones: zones}}
		b := roundPrices.Baselines(usage, cost.DefaultKafka(), cost.Integral)
		got := b.FollowerFetchingTraffic
		require.InDeltaSlice(t, []float64{want.Producers, want.Replication, want.Consumers, 2 * want.Producers},
			[]float64{got.Producers, got.Replication, got.Consumers, b.WeirTraffic.Consumers}, 1e-9, "%d zones", zones)
	}
}

func TestSmallControllersOnTheReferenceDay(t *testing.T) {
	prices, d := costfile.CNYPrices(), cost.DefaultDeployment()
	d.ControllerCapacity = 0
	usage := cost.Estimate(costfile.ReferenceWorkload(), d, prices.Network).Usage
	require.InDelta(t, 920.0*3600/1024, usage.Traffic.PeakHourGiB, 1e-6)
	b := prices.Baselines(usage, cost.DefaultKafka(), cost.FinalBytes)
	require.InDelta(t, 72*0.88313/8, b.Weir.Bill.OnDemand, 0.001)
	require.InDelta(t, 2081.073, b.Published.OneZone.Amount, 0.0005)
	require.Equal(t, 60, b.Tiered.Brokers)
}
