package tools

import (
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/run"
)

func TestQuickReportsDrawDifferentSeeds(t *testing.T) {
	f := quickFlags{budget: time.Minute, jobs: 1}
	now := time.Unix(0, 0)
	standalone, cluster, err := f.sweeps(&cobra.Command{}, now)
	require.NoError(t, err)
	require.GreaterOrEqual(t, standalone.seeds.First, uint64(freshSeedsFrom))
	require.True(t, standalone.until.Before(cluster.until))
	require.True(t, cluster.until.Before(now.Add(f.budget)))

	again, _, err := f.sweeps(&cobra.Command{}, now)
	require.NoError(t, err)
	require.NotEqual(t, standalone.seeds.First, again.seeds.First)
}

func TestTheQuickCanaryIsTheShortestSeedThatCanBeFalsified(t *testing.T) {
	acked := check.Counts{Acked: 1}
	unfit := []run.Result{
		{Seed: 1, Counts: acked, Failure: "lost"}, {Seed: 2, Counts: acked, Beyond: true}, {Seed: 3},
	}
	fit := []run.Result{{Seed: 4, Counts: acked, Events: 9}, {Seed: 5, Counts: acked, Events: 8}}
	for _, c := range []struct {
		results []run.Result
		want    *run.Result
	}{
		{append(fit, unfit...), &fit[1]},
		{unfit, nil},
	} {
		q := quickSweep{results: c.results}
		require.Equal(t, c.want, q.forCanary())
	}
}
