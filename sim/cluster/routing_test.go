package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/workload"
)

func TestRoutingSurvivesRelayFaultsAndALostZone(t *testing.T) {
	s := cluster.Plain()
	s.Duration = 8 * time.Second
	c := s.Cluster
	for i := range c.Nodes {
		c.Nodes[i].Rack, c.Nodes[i].ObjectWAL = fmt.Sprint("zone-", i), true
	}
	c.Lasting, c.ZoneLoss = 1, workload.ZoneDestroyed
	c.Routing = &workload.RoutingSettings{Interval: 5 * time.Millisecond}
	want := []string{workload.WorkTunneled, workload.WorkLocalPeriods, workload.WorkZonesLost}
	for _, kind := range workload.RelayFaultKinds() {
		c.Routing.Faults = append(c.Routing.Faults, workload.RelayFault{Kind: kind, For: s.Duration, Percent: 20})
		want = append(want, kind.Work())
	}
	res := cluster.Run(workload.Options{Seed: 1, Settings: &s})
	require.NoError(t, res.Err, res.Oracle)
	for _, name := range want {
		require.Positive(t, res.Work[name], name)
	}
}
