package cluster_test

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/testtier"
	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/workload"
)

var electionsFlag = flag.Int("elections", 180, "how many rounds TestElectionRounds goes through")

// TestElectionRounds: controllers are cut off and replaced while brokers renew their leases. No broker holds the lease
// of an epoch that is fenced.
func TestElectionRounds(t *testing.T) {
	fenced := 0
	wanted := testtier.Pick(12, *electionsFlag)
	for rounds, seed := 0, *seedFlag; rounds < wanted; rounds, seed = rounds+12, seed+1 {
		s := cluster.Elections(seed, min(12, *electionsFlag-rounds))
		res := cluster.Run(workload.Options{Seed: seed, Settings: &s})
		require.NoError(t, res.Err, "seed %d", seed)
		require.Positive(t, res.Cluster.Splits, "seed %d", seed)
		fenced += res.Cluster.Fenced
		t.Logf("seed %d: %+v, %v simulated, %d acknowledged", seed, *res.Cluster, res.Virtual, res.Verdict.Counts.Acked)
	}
	require.Positive(t, fenced)
}
