package reference

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/testtier"
)

// The first brokers to join take over partitions whose consumers lag, and read those records from saturated peers.
func TestRebalancingAnOverloadedClusterFencesNoBroker(t *testing.T) {
	testtier.Long(t)
	o := small(time.Minute, 40, 200, 200, 200, 200, 200, 200)
	o.Workload.PartitionsPerTopic = 128
	o.Seed = 2
	r, err := Run(o)
	require.NoError(t, err)
	require.True(t, r.ok(), r.String())
	require.Empty(t, r.Exits)
	require.Greater(t, r.Backlog, 60)
	require.Less(t, r.Samples[len(r.Samples)-1].Lag, 5.0, "the backlog is gone")
	require.LessOrEqual(t, r.Launched, 8, "six brokers suffice, and a trend or a backlog adds at most two")
}

// The lost broker's volume takes minutes to detach.
func TestSilentLossStallsKeyedRecordsOnly(t *testing.T) {
	for _, keyed := range []bool{false, true} {
		o := small(3*time.Minute, 20, 20)
		o.Workload.Keyed, o.Workload.Producers, o.Workload.Subscriptions = keyed, 1, 2
		o.Cloud.Detach = 10 * time.Minute
		r := newRun(&o)
		r.w.After(host.Time(o.Cloud.startTime()+10*time.Second), func() { r.reclaim(r.w.Rand("test"), false) })
		report, err := r.execute()
		require.NoError(t, err)
		require.Zero(t, report.Lost+report.Duplicated+report.Violations, report.String())
		require.Greater(t, report.Expired, report.ExpiredBlocked, "some record reaches the delivery timeout")
		require.Equal(t, keyed, report.ExpiredBlocked > 0, report.String())
		require.Equal(t, keyed, report.Wait.P50 > 1, report.String())
	}
}
