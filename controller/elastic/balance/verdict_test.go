package balance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/load"
)

func TestAnIdleClusterIsNotModelledAgain(t *testing.T) {
	c := newCluster(2)
	c.Idle, c.Shape = map[int32]int{0: 100, 1: 100}, 5
	c.poll(1)
	require.Zero(t, testing.AllocsPerRun(3, func() { c.poll(1) }))
	require.Equal(t, "balanced", c.state)
}

func TestAVerdictOnManyPartitionsLastsWhileTheLoadDoes(t *testing.T) {
	for name, change := range map[string]func(*cluster){
		"traffic":    func(c *cluster) { c.Partitions[0].Rates = load.Rates{In: mib} },
		"partitions": func(c *cluster) { c.add(partitionsPerPoll/10, 2, 0, 0) },
		"a pin":      func(c *cluster) { c.Partitions[0].Pinned, c.Partitions[0].PinnedTo = true, 1 },
		"a broker":   func(c *cluster) { c.addBroker() },
		"time":       func(c *cluster) { c.planner.verdict.covers(&c.Cluster) },
	} {
		c := newCluster(2)
		c.add(3*partitionsPerPoll/2, 1, 0, 0)
		c.add(3*partitionsPerPoll/2, 1, 1, 0)
		c.poll(1)
		c.Partitions[1].Rates.In = 100
		require.True(t, c.planner.verdict.covers(&c.Cluster), name)
		change(c)
		require.False(t, c.planner.verdict.covers(&c.Cluster), name)
	}
}
