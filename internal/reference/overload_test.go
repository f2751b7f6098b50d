package reference

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The first brokers to join take over partitions whose consumers lag, and read those records from saturated peers.
func TestRebalancingAnOverloadedClusterFencesNoBroker(t *testing.T) {
	o := small(3*time.Minute, 200, 200, 200)
	o.Workload.PartitionsPerTopic = 128
	o.Seed = 2
	r, err := Run(o)
	require.NoError(t, err)
	require.True(t, r.OK, r.String())
	require.Empty(t, r.Exits)
}
