package clientmem

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

func TestAdmittedStateFitsThePoolAndLeavesEachKindItsPart(t *testing.T) {
	const size = 6400
	rapid.Check(t, func(t *rapid.T) {
		pool := NewPool(size)
		for range 100 {
			k := Kind(rapid.IntRange(0, int(kinds)-1).Draw(t, "kind"))
			share, held := pool.Share(k, 0), pool.used[k].Load()
			bytes := rapid.Int64Range(-held, size/2).Draw(t, "bytes")
			fits := share.Fits(bytes)
			require.True(t, fits || held+bytes > reserved[k]*size/64)
			if fits {
				share.Add(bytes)
			}
			require.LessOrEqual(t, pool.Used(), int64(size))
		}
	})
}

func TestLimits(t *testing.T) {
	pool := NewPool(6400)
	producers := pool.Share(Producers, 1000)
	require.EqualValues(t, 5000, pool.Share(Coordinators, 0).Limit())
	require.EqualValues(t, 1000, producers.Limit(), "its ceiling")
	pool.Share(Coordinators, 0).Add(9000) // as stored state may
	require.EqualValues(t, 400, producers.Limit())
	require.True(t, Share{}.Fits(1<<30))
	require.True(t, NewPool(0).Share(Quotas, 0).Fits(1<<28))
}

func TestALoanFollowsTheState(t *testing.T) {
	const slab = 64 << 10
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		slabs, err := wal.NewSlabPool(h, 6, slab)
		require.NoError(t, err)
		var cached []*wal.Slab
		for slabs.Free() > 0 {
			cached = append(cached, slabs.Take())
		}
		discarded := 0
		loan := NewLoan(Config{Bytes: slab, Slabs: 3, Discard: func(p []byte) func() {
			discarded += len(p)
			return func() { discarded -= len(p) }
		}}, slabs)
		loan.Cover(2 * slab)
		require.Zero(t, loan.Bytes(), "no slab can be freed")
		slabs.Pressure = func() {
			if slabs.Free() == 0 {
				cached[0].Release(wal.HolderLog)
				cached = cached[1:]
			}
		}
		for _, step := range []struct{ used, slabs int64 }{
			{slab, 0}, {slab + 1, 1}, {slab - 1, 1}, {100 * slab, 3}, {2 * slab, 2}, {0, 0},
		} {
			loan.Cover(step.used)
			require.Equal(t, step.slabs*slab, loan.Bytes(), "for %d bytes", step.used)
			require.EqualValues(t, loan.Bytes(), discarded)
		}
		require.Equal(t, 3, slabs.Free())

		var transit int64
		loan = NewLoan(Config{Bytes: slab, Slabs: 1, TransitSlabs: 2, Transit: func() int64 { return transit }}, slabs)
		for _, step := range []struct{ used, transit, slabs int64 }{{0, 1, 0}, {9, 0, 1}, {9, 1, 2}, {0, 9, 3}, {0, 0, 0}} {
			transit = step.transit * slab
			loan.Cover(loan.Need(step.used * slab))
			require.Equal(t, step.slabs*slab, loan.Bytes(), "%+v", step)
		}
		return nil
	}))
	require.NoError(t, w.Close())
}
