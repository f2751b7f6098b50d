package objectwal_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// delayedStore holds back each PUT and GET.
type delayedStore struct {
	objectstore.Store
	h     host.Host
	delay time.Duration
}

func (s delayedStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	err := s.h.Sleep(sc, s.delay)
	if err != nil {
		return err
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

func (s delayedStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	err := s.h.Sleep(sc, s.delay)
	if err != nil {
		return err
	}
	return s.Store.GetRange(sc, key, off, dst)
}

func TestRecoveryOvertakesABusyWriter(t *testing.T) {
	for _, latency := range []time.Duration{20 * time.Millisecond, 100 * time.Millisecond} {
		t.Run(fmt.Sprint(latency), func(t *testing.T) {
			configure := func(r *rig) {
				r.store = delayedStore{r.store, r.h, latency}
				r.cfg.Store = r.store
				r.cfg.Objects, r.cfg.Parallel, r.cfg.Linger = 10_000, 8, objectwal.NoLinger
			}
			run(t, configure, func(r *rig) error {
				var appended []*note
				writer := host.NewGroup(r.h, r.sc)
				writer.Go("writer", func(sc *host.Scope) error {
					for i := 0; i < 1000 && r.h.Sleep(sc, 25*time.Millisecond) == nil; i++ {
						e := newNote(r.h, int64(i), 5000)
						if r.l.Append(sc, 0, e) != nil {
							break
						}
						appended = append(appended, e)
					}
					return nil
				})
				require.NoError(t, r.h.Sleep(r.sc, time.Second))
				began := r.h.Now()
				_, rec := r.fence(t, nil)
				require.Less(t, r.h.Now().Sub(began), 30*latency+time.Second/2, "of simulated time")
				require.NoError(t, writer.Wait())
				require.Empty(t, rec.Damage)
				for _, e := range appended[len(rec.Entries):] {
					require.ErrorIs(t, e.wait(), wal.ErrDead, "nothing past the recovered end is acknowledged")
				}
				return nil
			})
		})
	}
}
