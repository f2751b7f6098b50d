package objectwal_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

var recoverer = objectwal.Expect{WAL: testID, Broker: 2, BrokerEpoch: 8, Generation: 2}

// misleadingStore changes the first listing.
type misleadingStore struct {
	objectstore.Store
	change func([]objectstore.Info) ([]objectstore.Info, error)
}

func (s *misleadingStore) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	page, err := s.Store.List(sc, q)
	if change := s.change; change != nil && err == nil {
		s.change = nil
		page.Objects, err = change(page.Objects)
	}
	return page, err
}

func TestTheScanIsCompleteAndParallelWhateverTheListingSays(t *testing.T) {
	const objects = 100
	type page = []objectstore.Info
	for name, change := range map[string]func(page) (page, error){
		"it fails":        func(page) (page, error) { return nil, errors.New("unavailable") },
		"it ends early":   func(p page) (page, error) { return p[:10], nil },
		"it begins late":  func(p page) (page, error) { return p[90:], nil },
		"a size is wrong": func(p page) (page, error) { p[3].Size--; p[4].Size++; return p, nil },
		"a key is not there": func(p page) (page, error) {
			return append(p, objectstore.Info{Key: objectwal.Key(testID, objects+5), Size: 5000}), nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig) { r.cfg.Objects = 2 * objects }, func(r *rig) error {
				r.fill(t, objects)
				began := r.h.Now()
				cfg := objectwal.ReadConfig{Store: &misleadingStore{r.store, change}}
				_, rec, err := objectwal.Fence(r.sc, r.h, cfg, recoverer)
				require.NoError(t, err)
				require.Len(t, rec.Entries, objects)
				require.Empty(t, rec.Damage)
				require.Equal(t, objects*object, rec.End)
				require.Less(t, r.h.Now().Sub(began), 600*time.Millisecond, "a request takes 17 ms on average")
				return nil
			})
		})
	}
}

// forgetfulStore misses each object at the first read of more than its header.
type forgetfulStore struct {
	objectstore.Store
	missed map[string]bool
}

func (s forgetfulStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if len(dst) > 1000 && !s.missed[key] && key > objectwal.Key(testID, 10) {
		s.missed[key] = true
		return objectstore.ErrNotFound
	}
	return s.Store.GetRange(sc, key, off, dst)
}

func TestReadsAheadThatAreRepeatedReturnTheirMemory(t *testing.T) {
	const objects = 20
	run(t, func(r *rig) { r.cfg.Objects = 2 * objects }, func(r *rig) error {
		r.fill(t, objects)
		var used atomic.Int64
		endsEarly := func(p []objectstore.Info) ([]objectstore.Info, error) { return p[:5], nil }
		store := &misleadingStore{forgetfulStore{r.store, map[string]bool{}}, endsEarly}
		l, rec, err := objectwal.Fence(r.sc, r.h, objectwal.ReadConfig{Store: store, ReadMemory: &used}, recoverer)
		require.NoError(t, err)
		require.Len(t, rec.Entries, objects)
		require.NoError(t, l.Close(r.sc))
		require.Zero(t, used.Load())
		return nil
	})
}

// memoryWatch notes the highest memory that a log has reported at any of its requests.
type memoryWatch struct {
	objectstore.Store
	used atomic.Int64
	peak int64
	gets int
}

func (s *memoryWatch) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	s.peak = max(s.peak, s.used.Load())
	s.gets++
	return s.Store.GetRange(sc, key, off, dst)
}

func TestALogTenTimesItsCacheIsReadWithinThatMemory(t *testing.T) {
	const objects, keep = 100, 52_000
	run(t, func(r *rig) { r.cfg.Objects = 2 * objects }, func(r *rig) error {
		r.fill(t, objects)
		store := &memoryWatch{Store: r.store}
		cfg := objectwal.ReadConfig{Store: store, Keep: keep, ReadMemory: &store.used}
		l, rec, err := objectwal.Fence(r.sc, r.h, cfg, recoverer)
		require.NoError(t, err)
		var frames []wal.Position
		for _, f := range rec.Entries {
			frames = append(frames, f.Frame)
		}
		for i, f := range rec.Entries {
			require.NotEmpty(t, l.ReadAhead(r.sc, frames[i:]))
			require.NoError(t, fanout.Each(r.sc, r.h, 3, 3, func(sc *host.Scope, _ int) error { // they share one load
				got := make([]byte, f.Len)
				err := l.ReadAt(sc, f.Extent, got)
				require.Equal(t, content(i, len(got)), got)
				return err
			}))
		}
		require.LessOrEqual(t, store.gets, 2*objects, "once for the scan, and once more unless the scan kept it")
		require.LessOrEqual(t, store.peak, int64(keep))
		require.Greater(t, store.peak, int64(keep/2))
		require.NoError(t, l.Close(r.sc))
		require.Zero(t, store.used.Load())
		return nil
	})
}

// narrowLink makes concurrent GETs share a link on which one alone takes a second.
type narrowLink struct {
	objectstore.Store
	h      host.Host
	active int
}

func (s *narrowLink) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	s.active++
	defer func() { s.active-- }()
	for range 10 {
		if err := s.h.Sleep(sc, time.Duration(s.active)*100*time.Millisecond); err != nil {
			return err
		}
	}
	return s.Store.GetRange(sc, key, off, dst)
}

func TestReadsThatTimeOutTogetherAreRepeatedAFewAtATime(t *testing.T) {
	const objects = 60
	run(t, func(r *rig) { r.cfg.Objects = 2 * objects }, func(r *rig) error {
		r.fill(t, objects)
		sc, cancel := r.sc.Child(r.h.Now().Add(5 * time.Minute))
		defer cancel()
		_, rec, err := objectwal.Fence(sc, r.h, objectwal.ReadConfig{Store: &narrowLink{Store: r.store, h: r.h}}, recoverer)
		require.NoError(t, err)
		require.Len(t, rec.Entries, objects)
		return nil
	})
}

func TestALogIsReadWithoutAScope(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.fill(t, 3)
		l, rec, err := objectwal.Fence(nil, r.h, objectwal.ReadConfig{Store: r.store}, recoverer)
		require.NoError(t, err)
		require.Len(t, rec.Entries, 3)
		return l.ReadAt(nil, rec.Entries[2].Extent, make([]byte, 5000))
	})
}

// unlisting never responds to a listing.
type unlisting struct {
	objectstore.Store
	h host.Host
}

func (s unlisting) List(sc *host.Scope, _ objectstore.Query) (objectstore.Page, error) {
	return objectstore.Page{}, s.h.Sleep(sc, time.Hour)
}

func TestARecoveryWithoutListingsEndsSoonAndStillSeesALostKey(t *testing.T) {
	const objects = 20
	run(t, func(r *rig) { r.cfg.Objects = 2 * objects }, func(r *rig) error {
		r.fill(t, objects)
		require.NoError(t, r.store.Delete(r.sc, objectwal.Key(testID, 10)))
		began := r.h.Now()
		_, rec, err := objectwal.Fence(r.sc, r.h, objectwal.ReadConfig{Store: unlisting{r.store, r.h}}, recoverer)
		require.NoError(t, err)
		require.Len(t, rec.Entries, objects-1)
		require.Len(t, rec.Damage, 1)
		require.Equal(t, objects*object, rec.End)
		require.Less(t, r.h.Now().Sub(began), 8*time.Second)
		return nil
	})
}
