package objectwal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal/objectwal"
	"github.com/weirmq/weir/wal/zonal"
)

// emptyFirstListing returns a store whose first listing has no keys.
func emptyFirstListing(store objectstore.Store) objectstore.Store {
	return &misleadingStore{store, func([]objectstore.Info) ([]objectstore.Info, error) { return nil, nil }}
}

func TestTheScanIsParallelAfterTheZonalObjectsAreGatheredAgain(t *testing.T) {
	const objects = 100
	run(t, func(r *rig) { r.cfg.Objects = 2 * objects }, func(r *rig) error {
		r.fill(t, objects)
		want := recoverer
		want.Zonal = &zonal.List{}
		for zone := range 2 {
			store, err := objectstore.WithPrefix(r.store, zonePrefix(zone))
			require.NoError(t, err)
			id := zonal.ID{byte(zone + 1)}
			want.Zonal.Stores = append(want.Zonal.Stores, &zonal.Store{
				ID: id, Objects: emptyFirstListing(store), Health: zonal.NewHealth(r.h),
				Identify: func(*host.Scope) (zonal.ID, error) { return id, nil },
			})
		}
		// The bucket keeps the last object, so the scan reads ahead of all the others, and finds none.
		for sequence := range uint64(objects - 1) {
			key := objectwal.Key(testID, sequence)
			object, _ := r.w.Object(key)
			for _, store := range want.Zonal.Stores {
				require.NoError(t, store.Objects.PutIfAbsent(r.sc, key, objectstore.BytesBody(object)))
			}
			r.w.DeleteObject(key)
		}
		began := r.h.Now()
		_, rec, err := objectwal.Fence(r.sc, r.h, objectwal.ReadConfig{Store: r.store}, want)
		require.NoError(t, err)
		require.Len(t, rec.Entries, objects)
		require.Less(t, r.h.Now().Sub(began), 1500*time.Millisecond, "a request takes 17 simulated ms on average")
		return nil
	})
}
