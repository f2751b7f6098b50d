package stream_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// Together the appends exceed the WAL several times, so some hold fragments while it is full.
func TestConcurrentSplitAppendsFinishAfterAStoreOutage(t *testing.T) {
	for seed := uint64(1); seed <= 6; seed++ {
		r := largeRig(t, seed, int(seed%3)*largeSlab)
		r.do(func(h host.Host, sc *host.Scope) error {
			require.NoError(r, r.boot(h, sc))
			require.NoError(r, r.e.Flush(sc))
			r.w.SetFaults(sim.Faults{StoreError: 1_000_000})
			limit, cancel := sc.Child(h.Now().Add(10 * time.Minute))
			defer cancel()
			g := host.NewGroup(h, limit)
			for i, size := range []int{largeEntry, largeEntry, largeEntry, largeSlab, 3000} {
				g.Go("append", func(sc *host.Scope) error {
					for left := 6; left > 0; {
						if err := r.append(sc, r.streams[i%2], size, true); err == nil {
							left--
						} else if !errors.Is(err, host.ErrTimeout) || sc.Err() != nil {
							return err
						}
					}
					return nil
				})
			}
			require.NoError(r, h.Sleep(sc, time.Minute))
			r.w.SetFaults(sim.Faults{})
			require.NoError(r, g.Wait(), "seed %d", seed)
			return r.verify(sc)
		})
		r.m.Kill()
		r.do(func(h host.Host, sc *host.Scope) error { return r.largeLife(h, sc, r.boot, 0) })
	}
}
