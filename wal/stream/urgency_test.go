package stream_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// stuckStore keeps the body of the first PUT, and ends no PUT by itself.
type stuckStore struct {
	objectstore.Store
	h     host.Host
	first objectstore.Body
}

func (s *stuckStore) PutIfAbsent(sc *host.Scope, _ string, body objectstore.Body) error {
	if s.first == nil {
		s.first = body
	}
	return s.h.Sleep(sc, time.Hour)
}

func TestAnUploadCanWaitUntilItHoldsSomethingUp(t *testing.T) {
	const objectBytes = 64 << 10
	appending := func(entries, size int) func(*rig, *host.Scope) {
		return func(r *rig, sc *host.Scope) {
			for range entries {
				require.NoError(r, r.append(sc, r.streams[0], size, true))
			}
		}
	}
	flushing := func(limit time.Duration) func(*rig, *host.Scope) {
		return func(r *rig, sc *host.Scope) {
			r.h.Go(nil, "flush", func(sc *host.Scope) {
				sc, cancel := sc.Child(r.h.Now().Add(limit))
				defer cancel()
				require.Error(r, r.e.Flush(sc))
			})
			require.NoError(r, r.h.Sleep(sc, 100*time.Millisecond))
		}
	}
	for name, tc := range map[string]struct {
		uploadBytes int64
		then        func(*rig, *host.Scope)
		canWait     bool
	}{
		"two objects are pending":   {objectBytes, appending(5, objectBytes/4), true},
		"three objects are pending": {objectBytes, appending(8, objectBytes/4), false},
		"the WAL is half full":      {1 << 20, appending(64, objectBytes/4), false},
		"the index is nearly full":  {objectBytes, appending(75, 10), false},
		"a flush waits":             {objectBytes, flushing(time.Second), false},
		"a flush has given up":      {objectBytes, flushing(time.Millisecond), true},
		"a partition moves": {objectBytes, func(r *rig, sc *host.Scope) {
			_, err := r.streams[0].s.Seal(sc)
			require.NoError(r, err)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, sim.Config{Seed: 1}, 1)
			r.cfg.UploadBytes, r.cfg.MaxEntries, r.slabs = tc.uploadBytes, 100, 32
			store := &stuckStore{}
			r.wrap = func(h host.Host, inner objectstore.Store) objectstore.Store {
				store.h, store.Store = h, inner
				return store
			}
			r.do(func(h host.Host, sc *host.Scope) error {
				require.NoError(r, r.boot(h, sc))
				appending(4, objectBytes/4)(r, sc)
				require.NoError(r, h.Sleep(sc, 2*r.cfg.UploadAge))
				require.True(r, objectstore.CanWait(store.first))
				tc.then(r, sc)
				require.Equal(r, tc.canWait, objectstore.CanWait(store.first))
				return r.stop(sc)
			})
		})
	}
}
