package collector_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/objects/collector"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore/storetest"
	"github.com/weirmq/weir/sim"
)

func TestASweepSpendsABoundedNumberOfRequestsOnDeletedKeysAndResumes(t *testing.T) {
	for name, c := range map[string]struct {
		at            string
		sweeps, empty int64 // until the garbage is gone
	}{
		"of a WAL":           {"wal/0", 1, 100},
		"of the relay":       {"relay/0", 1, 100},
		"of the journal":     {"clusters/diskless/records/0", 1, 0},
		"before the garbage": {key(2)[:8], 3, 250},
	} {
		t.Run(name, func(t *testing.T) {
			w := sim.New(sim.Config{Seed: 1})
			b := newBooks(t, w)
			require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
				store := &storetest.Littered{Store: w.Store(h), At: c.at, Pages: 250}
				x := collector.New(h, collector.Config{}, store, b)
				for range c.sweeps {
					require.True(t, there(w)[key(2)])
					_, err := x.Sweep(sc)
					require.NoError(t, err)
				}
				require.False(t, there(w)[key(2)])
				require.True(t, there(w)[key(0)])
				require.InDelta(t, c.empty, store.Empty.Load(), 1)
				return nil
			}))
			require.NoError(t, w.Close())
		})
	}
}
