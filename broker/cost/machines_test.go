package cost_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

// recommended returns three zones with zone routing and object WALs.
func recommended() cost.Deployment {
	d := cost.DefaultDeployment()
	d.Zones = 3
	d.Routing.Enabled = true
	d.ObjectWAL = true
	return d
}

func TestEachSystemGetsItsCheapestMachine(t *testing.T) {
	prices := roundPrices
	prices.Machines = []cost.Machine{
		{Name: "slow", Network: 10 * mib, OnDemand: 1, Spot: 1},
		{Name: "cheap on demand", Network: 100 * mib, OnDemand: 2, Spot: 2},
		{Name: "cheap on spot", Network: 100 * mib, OnDemand: 3, Spot: 0.1},
	}
	w, d := steady(1000, 3000, 1), cost.DefaultDeployment()
	prices = prices.OnCheapest(w, d)
	b := prices.Baselines(cost.Estimate(w, d, prices.Capacity()).Usage, cost.DefaultKafka(), cost.FinalBytes)
	require.Equal(t, "cheap on spot", b.Weir.Machine)
	require.InDelta(t, 3*24*3, b.Weir.Bill.OnDemand, 1e-9)
	require.Equal(t, "cheap on demand", b.Published.Machine)
	require.InDelta(t, (38+3)*24*2, b.Published.Bill.OnDemand, 1e-9, "3,000 MiB/s at 80 for each broker")
}

func TestCoresLimitBothSystems(t *testing.T) {
	traffic := cost.Traffic{PeakIn: 4000 * mib, PeakOut: 4000 * mib}
	on := func(cores int) cost.Prices { return roundPrices.On(cost.Machine{Cores: cores, Network: 5000 * mib}) }
	// Kafka sends 12,000 MiB/s, which keeps 24 cores busy.
	for cores, brokers := range map[int]int{0: 3, 1: 30, 2: 15, 64: 3} {
		require.Equal(t, brokers, cost.DefaultKafka().Brokers(on(cores), traffic), "%d cores", cores)
	}
	require.InDelta(t, 5000*mib, on(0).Capacity(), 1)
	require.InDelta(t, 5000*mib, on(4096).Capacity(), 1)
	require.InDelta(t, 2*on(1).Capacity(), on(2).Capacity(), 2)
}

func TestTheSmallestClusterInThreeZones(t *testing.T) {
	// Brokers send 13 bytes for each 3 that are produced, so a capacity of 130 MiB/s carries 30.
	for name, c := range map[string]struct {
		rate    float64
		change  func(*cost.Deployment)
		brokers int // besides the controllers
	}{
		"the controllers alone":       {40, func(*cost.Deployment) {}, 0},
		"two of them would not do":    {50, func(*cost.Deployment) {}, 3},
		"five would not do":           {135, func(d *cost.Deployment) { d.Target = 0.95 }, 6},
		"volume WALs":                 {1, func(d *cost.Deployment) { d.ObjectWAL = false }, 3},
		"only spot brokers":           {1, func(d *cost.Deployment) { d.ControllerCapacity = 0 }, 6},
		"a zone without a controller": {1, func(d *cost.Deployment) { d.Controllers = 1 }, 5},
	} {
		d := recommended()
		c.change(&d)
		require.Equal(t, c.brokers, cost.Estimate(steady(c.rate, 3000, 1), d, 130*mib).MaxBrokers, name)
	}
}

func TestABusyBrokerWritesARelayObjectForEachFourMiB(t *testing.T) {
	u := cost.Estimate(steady(300, 3000, 1), recommended(), 10_000*mib).Usage
	require.InDelta(t, 100, u.Relay.Put/cost.Day.Seconds(), 1e-6)
	require.InDelta(t, 200, u.Relay.Get/cost.Day.Seconds(), 1e-6, "each of three brokers has two peers")
}

func TestTieredKafkaOnTheReferenceDayInDollars(t *testing.T) {
	prices := costfile.USDPrices()
	usage := cost.Estimate(costfile.ReferenceWorkload(), recommended(), prices.Capacity()).Usage
	tiered := prices.Baselines(usage, cost.DefaultKafka(), cost.FinalBytes).Tiered
	require.Equal(t, "c6in.large", tiered.Machine)
	const instances, volumes, storage, traffic = 24 * (17*0.1134 + 3*0.0104), 31.90, 12.28, 16242.19 * 8 / 3 * 0.02
	require.InDelta(t, instances+volumes+storage+traffic, tiered.FollowerFetching.Amount, 0.01)
}
