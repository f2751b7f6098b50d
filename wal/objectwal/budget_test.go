package objectwal_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/wal/objectwal"
)

func withBudget(cfg objectwal.Config, putsPerSecond float64) objectwal.Config {
	cfg.Budget = func() float64 { return putsPerSecond }
	return cfg
}

func TestALightLoadDoesNotWaitForTheBudget(t *testing.T) {
	r := runTrial(t, adaptive, 30*ms, 0, poisson(600, time.Second/3))
	require.Equal(t, 30*ms, r.percentile(50).Round(ms))
	require.Less(t, r.percentile(99), 35*ms)
}

func TestEachBudgetHasItsLatency(t *testing.T) {
	free := objectwal.Config{Linger: objectwal.NoLinger, Commit: adaptive.Commit}
	for name, c := range map[string]struct {
		cfg    objectwal.Config
		worst  time.Duration
		budget float64
	}{
		"the default":           {withBudget(adaptive, 0), 100 * ms, 10},
		"higher":                {withBudget(adaptive, 25), 40 * ms, 25},
		"lower":                 {withBudget(adaptive, 0.5), 2 * time.Second, 0.5},
		"none":                  {withBudget(adaptive, math.Inf(1)), 30 * ms, 0},
		"a free store":          {free, 30 * ms, 0},
		"given on a free store": {withBudget(free, 20), 50 * ms, 20},
		"given with immediate":  {withBudget(immediate, 20), 50 * ms, 20},
	} {
		r := runTrial(t, c.cfg, 30*ms, 0, closedLoop(20, 0))
		require.Equal(t, c.worst, r.percentile(100).Round(ms), name)
		require.InDelta(t, c.budget, r.stats.Budget, 1e-6, name)
	}
}

func TestAnIdleLogSavesAMinuteOfTokens(t *testing.T) {
	runTrial(t, adaptive, 30*ms, 0, func(r *trial) error {
		require.InDelta(t, 0, r.log.Stats().Tokens, 0.01)
		require.NoError(t, r.h.Sleep(r.sc, time.Hour))
		require.InDelta(t, 600, r.log.Stats().Tokens, 0.01)
		require.NoError(t, openLoop(10_000, 2*ms)(r))
		require.InDelta(t, 600+20*10, r.store.puts, 2)
		return nil
	})
}

func TestFullObjectsLeaveADebtOfOneToken(t *testing.T) {
	r := runTrial(t, adaptive, 30*ms, 0, func(r *trial) error {
		r.size = 19 << 10
		require.NoError(t, openLoop(100, ms)(r))
		require.Less(t, r.percentile(100), 35*ms, "full objects do not wait")
		r.size = 100
		return r.send(0)
	})
	require.Equal(t, 100*ms, r.took[100].Round(ms))
}

func TestANewBudgetAppliesToTheRunningLog(t *testing.T) {
	var budget float64
	cfg := adaptive
	cfg.Budget = func() float64 { return budget }
	runTrial(t, cfg, 30*ms, 0, func(r *trial) error {
		for _, step := range []struct {
			budget float64
			want   time.Duration
		}{{0, 100 * ms}, {math.Inf(1), 30 * ms}, {2, 500 * ms}, {25, 40 * ms}, {0, 100 * ms}} {
			budget = step.budget
			require.NoError(t, closedLoop(10, 0)(r))
			require.Equal(t, step.want, r.took[len(r.took)-1].Round(ms), "budget %v", step.budget)
		}
		return nil
	})
}

func TestSpendingStaysWithinTheBudget(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		budget := rapid.SampledFrom([]float64{1, 10, 25}).Draw(rt, "budget")
		gap := rapid.SampledFrom([]time.Duration{0, ms, 20 * ms, 90 * ms, time.Second})
		gaps := rapid.SliceOfN(gap, 1, 8).Draw(rt, "gaps")
		interval := time.Duration(float64(time.Second) / budget)
		var elapsed time.Duration
		r := runTrial(t, withBudget(adaptive, budget), 30*ms, 0, func(r *trial) error {
			began := r.h.Now()
			for range 10 {
				if err := r.send(gaps...); err != nil {
					return err
				}
			}
			elapsed = r.h.Now().Sub(began)
			return nil
		})
		require.LessOrEqual(rt, float64(r.store.puts), elapsed.Seconds()*budget+1)
		require.LessOrEqual(rt, r.percentile(100), interval+35*ms)
	})
}

func TestAStallOfTheUploadsStopsNoWritesForAMinute(t *testing.T) {
	cfg := immediate
	cfg.Objects = 1024
	runTrial(t, cfg, 30*ms, 0, func(r *trial) error {
		r.size = 1
		require.NoError(t, openLoop(15_000, 4*ms)(r)) // nothing is trimmed
		require.Zero(t, r.log.Stats().Waits)
		require.Less(t, r.percentile(100), 650*ms)

		r.log.Trim(r.log.Durable())
		require.NoError(t, r.send(0))
		require.Equal(t, 30*ms, r.took[len(r.took)-1].Round(ms))
		return nil
	})
}
