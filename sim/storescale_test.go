package sim_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

func TestTheStoresRateAppliesToWhatABodyStandsFor(t *testing.T) {
	w := sim.New(sim.Config{
		Seed: 1, WireSize: func(_ sim.Op, p []byte) int64 { return 1000 * int64(len(p)) },
		Store: sim.StoreConfig{Rate: 100_000, Latency: sim.Latency{Min: time.Millisecond, Max: time.Millisecond}},
	})
	var ended []float64
	require.NoError(t, w.Do(w.Machine("node"), func(h host.Host, sc *host.Scope) error {
		store, body := w.Store(h), make([]byte, 100)
		for _, call := range []func() error{
			func() error { return store.Put(sc, "a", objectstore.BytesBody(body)) },
			func() error { return store.PutIfAbsent(sc, "b", objectstore.BytesBody(body)) },
			func() error { return store.GetRange(sc, "a", 0, body[:50]) },
		} {
			if err := call(); err != nil {
				return err
			}
			ended = append(ended, w.Now().Sub(0).Seconds())
		}
		return nil
	}))
	require.InDeltaSlice(t, []float64{1, 2, 2.5}, ended, 0.01)
	require.NoError(t, w.Close())
}

func TestAStoreThatForgetsDeletedObjectsKeepsTheOthers(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1, Store: sim.StoreConfig{ForgetDeleted: true}})
	require.NoError(t, w.Do(w.Machine("node"), func(h host.Host, sc *host.Scope) error {
		store, body := w.Store(h), objectstore.BytesBody([]byte("x"))
		for _, key := range []string{"a", "b", "c", "d"} {
			require.NoError(t, store.Put(sc, key, body))
		}
		for _, key := range []string{"b", "b", "c"} {
			require.NoError(t, store.Delete(sc, key))
		}
		return store.PutIfAbsent(sc, "c", body)
	}))
	require.Equal(t, []string{"a", "c", "d"}, w.Objects())
	require.NoError(t, w.Close())
}
