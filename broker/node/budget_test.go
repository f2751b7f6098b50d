package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/wal"
)

const budgetSetting = "weir.wal.budget"

func budgetCrowd(t *testing.T) *crowd {
	c := newCrowd(t, 1, 3)
	for _, p := range c.list {
		p.cfg.ObjectWAL = true
		p.cfg.WALLinger = 100 * time.Millisecond
		p.cfg.WALCommit = wal.CommitPolicy{Adaptive: true}
	}
	c.form()
	return c
}

func TestAnOperatorChangesTheBudgetWithoutARestart(t *testing.T) {
	c := budgetCrowd(t)
	for _, step := range []struct {
		value string
		want  float64
	}{{"25", 25}, {"none", 0}, {"0.5", 0.5}, {"auto", 10}} {
		require.NoError(t, c.client(c.list[0], func(k *client) error { return k.setDefault(budgetSetting, step.value) }))
		c.requireSetting(budgetSetting, step.value)
		for _, p := range c.list {
			var stats wal.Stats
			require.NoError(t, c.client(p, func(*client) error {
				stats = p.node.Broker().Log().Stats()
				return nil
			}))
			require.InDelta(t, step.want, stats.Budget, 1e-6, "%s on node %d", step.value, p.id)
		}
	}
}

func TestAStandaloneServerOnAVolumeRefusesABudget(t *testing.T) {
	c := newCrowd(t, 1, 1)
	p := c.list[0]
	p.cfg.ClusterListen = ""
	p.cfg.ObjectWAL = false
	c.boot(p)
	c.until(time.Minute, "the node has started", func() bool { return p.node != nil })
	err := c.client(p, func(k *client) error { return k.setDefault(budgetSetting, "25") })
	require.ErrorIs(t, err, kerr.InvalidRequest)
}
