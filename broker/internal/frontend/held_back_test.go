package frontend

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

func TestTheBudgetIsReportedAsItWasSet(t *testing.T) {
	for _, budget := range []float64{0.125, 3, 10, 30} {
		interval := time.Duration(float64(time.Second) / budget)
		stats := func() wal.Stats { return wal.Stats{Budget: 1 / interval.Seconds()} }
		var g Gateway
		w := sim.New(sim.Config{Seed: 1})
		err := w.Do(w.Machine("weir"), func(h host.Host, sc *host.Scope) error {
			g.h = h
			oneSample, cancel := sc.Child(h.Now().Add(budgetSampleEvery + time.Second))
			defer cancel()
			g.WatchWALBudget(oneSample, stats, PutPrice{})
			return nil
		})
		require.NoError(t, err)
		require.NoError(t, w.Close())

		reported, _ := g.HeldByWALBudget()
		require.Equal(t, budget, reported)
	}
}
