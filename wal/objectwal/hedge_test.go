package objectwal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// deadPool is a store with a 30 ms round trip. Once dead, it responds only on new connections.
type deadPool struct {
	objectstore.Store
	h       host.Host
	dead    bool
	applies bool // PUTs without a response still take effect
}

func (s *deadPool) wait(sc *host.Scope) error {
	if s.dead && !objectstore.IsHedge(sc) {
		return s.h.Sleep(sc, time.Hour)
	}
	return s.h.Sleep(sc, 30*time.Millisecond)
}

func (s *deadPool) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if s.dead && s.applies && !objectstore.IsHedge(sc) {
		_ = s.Store.PutIfAbsent(sc, key, body)
	}
	if err := s.wait(sc); err != nil {
		return err
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

func (s *deadPool) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if err := s.wait(sc); err != nil {
		return err
	}
	return s.Store.GetRange(sc, key, off, dst)
}

func TestAHungPutIsHedged(t *testing.T) {
	for _, c := range []struct {
		name            string
		applies, fenced bool
		limit           time.Duration
	}{
		{name: "the request is lost", limit: 600 * time.Millisecond},
		{name: "the response is lost, and so are the reads that compare", applies: true, limit: 2 * time.Second},
		{name: "the hedge meets a tombstone", fenced: true, limit: 2 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &deadPool{applies: c.applies}
			run(t, func(r *rig) {
				s.Store, s.h = r.store, r.h
				r.cfg.Store, r.cfg.Attempt = s, 0
			}, func(r *rig) error {
				r.fill(t, 20)
				var want error
				if c.fenced {
					r.fence(t, nil)
					want = wal.ErrFenced
				}
				s.dead = true
				began, n := r.h.Now(), newNote(r.h, 20, 5000)
				require.NoError(t, r.l.Append(r.sc, 0, n))
				require.ErrorIs(t, n.wait(), want)
				t.Log("acknowledged after", r.h.Now().Sub(began))
				require.Less(t, r.h.Now().Sub(began), c.limit)
				require.EqualValues(t, 1, r.l.Stats().Hedges)
				require.Contains(t, r.w.Objects(), objectwal.Key(testID, 20))
				return nil
			})
		})
	}
}
