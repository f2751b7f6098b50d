package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/workload"
)

func TestLevelIsRaisedUnderLoadOnceTheHeldNodeRestarts(t *testing.T) {
	for restarts := range 2 {
		s := cluster.Plain()
		s.Duration, s.Cluster.UpgradeAt = 8*time.Second, time.Second
		if restarts > 0 {
			s.Cluster.Strikes = []workload.Strike{
				{At: time.Second, Kind: workload.StrikeKill, Nodes: []string{s.Cluster.Nodes[0].Name}, Back: time.Second},
			}
		}
		result := cluster.Run(workload.Options{Seed: 1, Settings: &s})
		require.NoError(t, result.Err)
		require.Equal(t, restarts, result.Cluster.Upgrades)
	}
}
