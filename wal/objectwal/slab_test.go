package objectwal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// TestASlabIsAskedBackOnceItsObjectIsDurable: every slab is in flight, and in a cache that lets go of it only when it
// is durable. The append that waits for one hears of that.
func TestASlabIsAskedBackOnceItsObjectIsDurable(t *testing.T) {
	s := &slow{key: objectwal.Key(testID, 0)}
	run(t, func(r *rig) {
		var err error
		r.cfg.Slabs, err = wal.NewSlabPool(r.h, 3, 8<<10)
		require.NoError(t, err)
		r.cfg.Store, s.Store = s, r.store
		s.h = r.h
		s.gate.Init(r.h)
	}, func(r *rig) error {
		var durable []int64
		var cache []*wal.Slab
		r.cfg.Slabs.Pressure = func() {
			for ; len(cache) > 3-len(durable); cache = cache[1:] {
				cache[0].Release(wal.HolderCache)
			}
		}
		for i := range 3 {
			n := newNote(r.h, int64(i), 5000)
			n.told = &durable
			require.NoError(t, r.l.Append(r.sc, 0, n))
			n.at.Slab.Hold(wal.HolderCache)
			cache = append(cache, n.at.Slab)
		}
		r.h.Go(r.sc, "test.store", func(sc *host.Scope) {
			_ = r.h.Sleep(sc, time.Second)
			s.gate.Complete(struct{}{}, nil)
		})
		return r.l.Append(r.sc, r.h.Now().Add(time.Minute), newNote(r.h, 3, 5000))
	})
}
