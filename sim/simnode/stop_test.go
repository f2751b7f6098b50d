package simnode

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/sim"
)

func TestALoanOfAStalledTaskIsALeakOnlyIfTheTaskKeepsIt(t *testing.T) {
	for name, test := range map[string]struct {
		releases bool
		want     error
	}{
		"returned after the stall": {releases: true},
		"kept":                     {want: ErrLeak},
	} {
		t.Run(name, func(t *testing.T) {
			stall := func(*sim.Machine, string) time.Duration { return 3 * time.Second }
			w := sim.New(sim.Config{Seed: 1, OnWindow: stall})
			t.Cleanup(func() { require.NoError(t, w.Close()) })
			m := w.Machine("weir")

			var stopErr error
			err := w.Do(m, func(h host.Host, sc *host.Scope) error {
				var pool host.Semaphore
				pool.Init(h, 1)
				require.True(t, pool.TryAcquire(1))
				h.Go(sc, "request", func(*host.Scope) {
					window.Enter(h, window.TxnEnrolled)
					if test.releases {
						pool.Release(1)
					}
				})
				stopErr = Stop(sc, m, func(sc *host.Scope) error { return h.Sleep(sc, time.Second) })
				return nil
			})
			require.NoError(t, err)
			require.ErrorIs(t, stopErr, test.want)
		})
	}
}
