package cost_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

func TestKafkaGetsWeirsDurability(t *testing.T) {
	// A machine costs 4 an hour, a GiB on a volume 1 in the period, and a GiB between zones 0.5.
	prices := roundPrices
	prices.Storage = 1e6 // tiering never pays
	prices.MSK = []cost.MSKBroker{{Name: "m", Network: 100 * mib, PerHour: 5, Volume: 2 * prices.Volume}}
	const volume = 80 / 0.8
	for name, c := range map[string]struct {
		objectWAL    bool
		nodes, zones int
		replicas     int
		kafka, msk   float64
	}{
		"a volume WAL":            {false, 3, 1, 1, 40 + volume, 2*50 + 2*volume},
		"one node":                {true, 1, 1, 1, 40 + volume, 2*50 + 2*volume},
		"a volume WAL, 3 zones":   {false, 3, 3, 1, 40 + volume + 10 + 20, 3*50 + 2*volume + 10 + 20},
		"an object WAL, one zone": {true, 3, 1, 3, 3*40 + 3*volume, 3*50 + 6*volume},
		"an object WAL, 3 zones":  {true, 3, 3, 3, 3*40 + 3*volume + 10 + 30, 3*50 + 6*volume + 10},
	} {
		h := prices.Headline(cost.Usage{
			Hours: 10, OnDemandHours: 10 * float64(c.nodes), ObjectWAL: c.objectWAL, Stored: cost.Size{FinalGiB: 80},
			Traffic: cost.Traffic{InGiB: 30, OutGiB: 60, PeakIn: mib, PeakOut: 2 * mib, Zones: c.zones},
		}, cost.DefaultKafka(), cost.FinalBytes)
		require.Equal(t, c.replicas, h.Replicas, name)
		require.InDeltaSlice(t, []float64{c.kafka, c.msk}, []float64{h.Kafka.Bill.Total, h.MSK.Bill.Total}, 1e-9, name)
	}
}

func TestTheHeadlineOfTheReferenceDayHasTieredKafka(t *testing.T) {
	prices := costfile.USDPrices()
	workload := costfile.ReferenceWorkload()
	workload.Keyed = true
	usage := cost.Estimate(workload, recommended(), prices.Capacity()).Usage
	h := prices.Headline(usage, cost.DefaultKafka(), cost.FinalBytes)
	require.InDelta(t, prices.Baselines(usage, cost.DefaultKafka(), cost.FinalBytes).Tiered.FollowerFetching.Amount,
		h.Kafka.Bill.Total, 1e-9)
	require.Equal(t, 54, h.MSK.Brokers, "4,800 MiB/s at 89 for each")

	prices.MSK = nil
	h = prices.Headline(usage, cost.DefaultKafka(), cost.FinalBytes)
	require.Nil(t, h.MSK)
	require.NotContains(t, h.Verdict, "MSK")
}

func TestGatheredLeadersWriteOneWAL(t *testing.T) {
	d := recommended()
	d.WALBudget = 2
	d.GatherBelow = 3 * mib
	for name, c := range map[string]struct {
		load cost.Workload
		puts float64
	}{
		"a light load":         {steady(1, 300, 1), 2},
		"a heavier one":        {steady(4, 300, 1), 6},
		"too many partitions":  {steady(1, 3000, 1), 6},
		"egress for six nodes": {steady(2, 300, 60), 12},
	} {
		choices := cost.EstimateWALChoices(c.load, d, costfile.USDPrices())
		require.InDelta(t, c.puts, choices[1].BucketPutsPerSecond, 1e-6, name)
	}
}

func TestObjectsGrowToKeepABudgetThatIsSet(t *testing.T) {
	// Each of three brokers receives 60 MiB/s, and relays 80.
	for budget, want := range map[float64][]float64{0: {15, 20}, 10: {10, 10}, 2: {3.75, 5}} {
		d := recommended()
		d.WALBudget = budget
		d.Routing.Interval = 0
		u := cost.Estimate(steady(180, 3000, 1), d, 10_000*mib).Usage
		const uploads = 180.0 / 64
		wal := (u.Requests.Put-u.Relay.Put)/cost.Day.Seconds() - uploads
		require.InDeltaSlice(t, want, []float64{wal / 3, u.Relay.Put / cost.Day.Seconds() / 3}, 1e-6, budget)
	}
}
