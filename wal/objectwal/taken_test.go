package objectwal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal/objectwal"
)

// contradicting calls every key taken until a time, and stores nothing meanwhile.
type contradicting struct {
	objectstore.Store
	clock   host.Clock
	until   host.Time
	refused int
}

func (s *contradicting) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if s.clock.Now() >= s.until {
		return s.Store.PutIfAbsent(sc, key, body)
	}
	s.refused++
	return objectstore.ErrExists
}

func TestAKeyThatIsTakenAndMissingIsPutAgainLessAndLessOften(t *testing.T) {
	for name, put := range map[string]func(r *rig, store objectstore.Store){
		"by the writer": func(r *rig, _ objectstore.Store) { r.fill(t, 1) },
		"by a recoverer": func(r *rig, store objectstore.Store) {
			_, _, err := objectwal.Fence(r.sc, r.h, objectwal.ReadConfig{Store: store}, recoverer)
			require.NoError(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			store := &contradicting{}
			run(t, func(r *rig) { store.Store, store.clock, r.cfg.Store = r.store, r.h, store }, func(r *rig) error {
				store.until = r.h.Now().Add(20 * time.Second)
				put(r, store)
				require.InDelta(t, 25, store.refused, 5, "about one a second")
				return nil
			})
		})
	}
}
