package cost_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

// withZonalStores returns three brokers with three zonal stores.
func withZonalStores() cost.Deployment {
	d := cost.DefaultDeployment()
	d.ObjectWAL = true
	d.ZonalStores = 3
	return d
}

func TestZonalStoresAreMeteredAtTheirOwnPrices(t *testing.T) {
	zonal := cost.WALStoreUsage{Requests: cost.Requests{Put: 2000, Get: 1000}, UploadGiB: 3, RetrievalGiB: 1}
	var m cost.Meter
	for i := range 2 { // the first reading is only a baseline
		used := zonal.Scale(float64(i + 1))
		reading := &cost.Reading{Requests: used.Requests.Add(cost.Requests{Put: float64(1000 * i)}), Zonal: used}
		m.Add(time.Duration(i)*30*time.Minute, cost.Sample{Nodes: []cost.NodeSample{{Reading: reading}}})
	}
	hour := m.Result().PerHour().Usage
	walStore := cost.WALStorePrices{Given: true, Put: 2, Upload: 100, Retrieval: 1000}
	for _, c := range []struct {
		name     string
		walStore cost.WALStorePrices
		zonal    cost.ZonalPrices
		want     float64 // for half an hour
	}{
		{"the bucket's", cost.WALStorePrices{}, cost.ZonalPrices{}, 2*10 + 1},
		{"a WAL store's", walStore, cost.ZonalPrices{}, 2*2 + 3*100 + 1000},
		{"their own", walStore, cost.ZonalPrices{Given: true, Put: 3, Get: 5, Upload: 7, Storage: 730}, 2*3 + 5 + 3*7 + 3},
	} {
		p := cost.Prices{MonthHours: 730, Put: 10, Get: 1, WALStore: c.walStore, Zonal: c.zonal}
		require.InDelta(t, 2*(10+c.want), p.Bill(hour, cost.Integral).Requests, 1e-9, c.name)
	}
}

func TestEstimateSendsSmallWALObjectsToZonalStores(t *testing.T) {
	for _, c := range []struct {
		name                        string
		mibPerBroker, budget        float64
		bucketPuts, zonalPuts, sent float64 // per broker and second; sent is in MiB
	}{
		{"idle", 0, 0, 0, 0, 0},
		{"two objects a second", 2.0 / 1024, 0, 0, 4, 4.0 / 1024},
		{"bytes take their part of the budget", 2, 0, 0, 2 * (10 - 2*1.25) / 0.45, 4},
		{"just below the largest size", 4.3, 0, 0, 2 * (10 - 4.3*1.25) / 0.45, 8.6},
		{"just above it", 4.5, 0, 10, 0, 0},
		{"a higher budget keeps objects small", 4.5, 25, 0, 2 * (25 - 4.5*1.25) / 0.45, 9},
		{"no budget", 10, math.Inf(1), 0, 1000, 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := withZonalStores()
			d.WALBudget = c.budget
			w := steady(3*c.mibPerBroker, 30, 1)
			choice := cost.EstimateWALChoices(w, d, costfile.USDPrices())[2]
			require.True(t, choice.Current)
			require.InDelta(t, c.bucketPuts, choice.BucketPutsPerSecond/3, 0.01)
			require.InDelta(t, c.zonalPuts, choice.ZonalPutsPerSecond/3, 0.01)
			zonal := cost.Estimate(w, d, 100*mib).Usage.Zonal.Scale(1.0 / 3 / 86400)
			require.InDelta(t, c.sent, zonal.UploadGiB*1024, 0.001)
			require.InDelta(t, 1.5, zonal.Requests.Get, 1e-9, "three markers every two seconds")
		})
	}
}

func TestEstimateSpendsTheBudgetWhenObjectsAlternate(t *testing.T) {
	d := withZonalStores()
	d.ZonalRule = cost.ZonalRule{MaxBytes: 300 << 10, Tokens: 2}
	// After a bucket PUT the broker has 205 KiB, and after the two tokens for those it has 410.
	choice := cost.EstimateWALChoices(steady(6, 30, 1), d, costfile.USDPrices())[2]
	require.InDelta(t, 10, choice.BucketPutsPerSecond, 0.01)
	require.InDelta(t, 20, choice.ZonalPutsPerSecond, 0.01)
}

func TestSecondZonalCopyNeedsBrokersOnlyWithoutABudget(t *testing.T) {
	for budget, brokers := range map[float64]int{10: 12, math.Inf(1): 17} {
		d := withZonalStores()
		d.WALBudget = budget
		d.ControllerCapacity = 1
		require.Equal(t, brokers, cost.Estimate(steady(400, 1200, 1), d, 100*mib).MaxBrokers, "budget %v", budget)
	}
}

func TestDefaultZonalRuleIsCloseToThePricesOfS3(t *testing.T) {
	got, ok := costfile.USDPrices().MatchingZonalRule()
	require.True(t, ok)
	want := cost.DefaultZonalRule()
	require.InEpsilon(t, want.Tokens, got.Tokens, 0.05)
	require.InEpsilon(t, want.TokensPerMiB, got.TokensPerMiB, 0.05)
	require.InEpsilon(t, want.MaxBytes, got.MaxBytes, 0.05)

	_, ok = cost.Prices{}.MatchingZonalRule()
	require.False(t, ok)
}
