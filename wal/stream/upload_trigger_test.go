package stream_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// Dropping a stream makes the engine count its pending entries again.
func TestAnUploadStartsWhenPendingEntriesExceedHalfTheIndex(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 1}, 2)
	r.cfg.MaxEntries, r.cfg.UploadAge, r.slabs = 100, time.Hour, 32
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		kept, dropped := r.streams[0], r.streams[1]
		committedAfter := func(x *expected, entries int) int64 {
			for range entries {
				require.NoError(r, r.append(sc, x, 10, true))
			}
			require.NoError(r, h.Sleep(sc, time.Second))
			return r.cat.streams[kept.id].last().committed
		}
		require.Zero(r, committedAfter(kept, 30))
		require.Zero(r, committedAfter(dropped, 15))
		r.e.Drop(dropped.id)
		dropped.s = nil
		require.Zero(r, committedAfter(kept, 20))
		require.Positive(r, committedAfter(kept, 1))
		return r.stop(sc)
	})
}
