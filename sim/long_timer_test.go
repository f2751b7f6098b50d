package sim_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/sim"
)

func TestAShortTimerCountsOnlyWhenItFiresAndEndsWithTheFaults(t *testing.T) {
	short := longtimer.TxnCleanup
	fired := 0
	w := newWorld(t, sim.Config{
		ShortTimers: map[string]time.Duration{string(short): time.Second}, OnTimer: func(string) { fired++ },
	})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		require.Equal(t, time.Minute, longtimer.TxnOrphans.Start(h, time.Minute))
		require.Equal(t, time.Second, short.Start(h, time.Minute))
		require.NoError(t, h.Sleep(sc, 2*time.Second))
		require.False(t, short.Passed(h, time.Second-1, time.Minute))
		require.Zero(t, fired, "nothing has waited for it")

		limited, cancel := sc.Child(short.Deadline(h, time.Minute))
		defer cancel()
		require.ErrorIs(t, h.Sleep(limited, time.Hour), host.ErrTimeout)
		require.True(t, short.Passed(h, time.Second, time.Minute))
		require.Equal(t, 2, fired)

		w.Calm()
		require.Equal(t, time.Minute, short.Start(h, time.Minute))
		return nil
	}))
}
