package fsck_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/sim"
)

func TestASequenceMayRepeatAfterAnExpiryThatNoCheckpointHas(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 1})
	r.settings = map[clustersettings.ID]int64{clustersettings.ProducerIDExpiration: 5000}
	require.NoError(t, r.boot())
	require.NoError(t, r.client(func(c *client) error {
		require.NoError(t, c.createTopic(testTopic, 1))
		for want, pause := range []time.Duration{20 * time.Second, 0} {
			offset, err := c.produce(0, batch.Options{ProducerID: 7}, "v")
			require.NoError(t, err)
			require.EqualValues(t, want, offset)
			require.NoError(t, c.h.Sleep(c.sc, pause))
		}
		return nil
	}))
	r.m.KillWith(sim.LoseUnsynced)
	written := time.UnixMilli(1_700_000_000_000)
	twice := func(list []fsck.Finding) bool {
		return slices.ContainsFunc(list, func(f fsck.Finding) bool { return f.Kind == fsck.Twice })
	}
	check := func() {
		t.Helper()
		report := r.check(fsck.Options{Crashed: true, Now: written.Add(5 * time.Second)})
		require.NoError(t, report.Err())
		require.True(t, twice(report.Notes))
		report = r.check(fsck.Options{Crashed: true, Now: written.Add(4 * time.Second)})
		require.True(t, twice(report.Findings), "it cannot have expired yet")
	}
	check()
	require.NoError(t, r.boot())
	r.m.KillWith(sim.LoseUnsynced)
	check() // the recovery's checkpoint does not know of the expiry either
	require.NoError(t, r.w.Close())
}
