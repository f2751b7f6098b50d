package cost_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/wal"
)

func putsByPolicy(costs []cost.WALPolicyCost) map[string]float64 {
	puts := map[string]float64{}
	for _, c := range costs {
		puts[c.Policy] = c.PutsPerSecond
	}
	return puts
}

func TestEachCommitPolicyHasItsPUTRate(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		mibPerSecond float64 // to one partition, in messages of 1 KiB
		policy       wal.CommitPolicy
		want         float64
	}{
		{10, wal.CommitPolicy{Adaptive: true}, 10},
		{10, wal.CommitPolicy{}, 8 / 0.030},
		{10, wal.CommitPolicy{Rate: 40}, 40},
		{10, wal.CommitPolicy{Delay: 50 * ms}, 20},
		{10, wal.CommitPolicy{Delay: 50 * ms, Bytes: 256 << 10}, 40},
		{10, wal.CommitPolicy{Delay: 50 * ms, Bytes: 256 << 10, Rate: 30}, 30},
		{80, wal.CommitPolicy{Rate: 10}, 20}, // full objects
		{80, wal.CommitPolicy{Delay: 100 * ms, Bytes: 16 << 20}, 10},
		{1.0 / 1024, wal.CommitPolicy{}, 1}, // no more PUTs than messages
	} {
		d, prices := cost.DefaultDeployment(), costfile.CNYPrices()
		d.ObjectWAL, d.WALCommit = true, c.policy
		costs := cost.EstimateWALPolicies(steady(c.mibPerSecond, 1, 0), d, prices)
		require.InEpsilon(t, c.want, putsByPolicy(costs)[c.policy.String()], 0.01, c.policy)
		for _, row := range costs {
			require.Equal(t, row.Policy == c.policy.String(), row.Current)
			require.InEpsilon(t, row.PutsPerSecond*86.4*(prices.Put+prices.Delete), row.Amount, 1e-9)
		}
	}
	require.Empty(t, cost.EstimateWALPolicies(steady(1, 1, 0), cost.DefaultDeployment(), costfile.CNYPrices()))
}

func TestAWALMeterCountsOnePolicyAndEstimatesTheOthers(t *testing.T) {
	sample := func(run, seconds uint64) cost.Sample {
		reading := &cost.WALReading{
			Policy: "rate=25", PutTime: 40 * time.Millisecond, Puts: 26 * seconds, Batches: 10_000 * seconds,
			Bytes: seconds << 20,
		}
		return cost.Sample{Nodes: []cost.NodeSample{
			{Node: 1, Reading: &cost.Reading{Run: run, WAL: reading}}, {Node: 2, Reading: &cost.Reading{}}, {Node: 3},
		}}
	}
	var m cost.WALMeter
	require.Empty(t, m.Result(cost.Prices{}, 1))
	m.Add(0, sample(1, 100))
	m.Add(time.Second, sample(1, 101))
	m.Add(2*time.Second, sample(1, 1)) // a new broker epoch
	m.Add(4*time.Second, sample(2, 2)) // a new process
	costs := m.Result(cost.Prices{Put: 1}, 4)
	require.Equal(t, cost.WALPolicyCost{Policy: "rate=25", Current: true, PutsPerSecond: 26, Amount: 93.6}, costs[0])
	require.InDeltaMapValues(t, map[string]float64{"rate=25": 26, "adaptive": 10, "delay=10ms": 99, "immediate": 200},
		putsByPolicy(costs), 0.1)
}
