package objectwal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal/objectwal"
)

// slowLister holds back each page of a listing.
type slowLister struct {
	objectstore.Store
	h     host.Host
	delay time.Duration
}

func (s slowLister) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	err := s.h.Sleep(sc, s.delay)
	if err != nil {
		return objectstore.Page{}, err
	}
	return s.Store.List(sc, q)
}

// A restore begins at the first key that is left, which a trim may have missed.
func TestAScanThatAwaitsItsListingCrossesALongGap(t *testing.T) {
	const objects, deleted = 100, 60
	run(t, func(r *rig) { r.cfg.Objects = 4 * objects }, func(r *rig) error {
		r.fill(t, objects)
		for sequence := range uint64(deleted) {
			require.NoError(t, r.store.Delete(r.sc, objectwal.Key(testID, 1+sequence)))
		}
		cfg := objectwal.ReadConfig{Store: slowLister{r.store, r.h, 5 * time.Second}, AwaitListing: true}
		_, rec, err := objectwal.Fence(r.sc, r.h, cfg, recoverer)
		require.NoError(t, err)
		require.Len(t, rec.Entries, objects-deleted)
		require.Equal(t, objects*object, rec.End)
		return nil
	})
}
