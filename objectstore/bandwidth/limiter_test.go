package bandwidth_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/bandwidth"
	"github.com/weirmq/weir/sim"
)

const rate = 1_000_000

func simulate(t *testing.T, fn func(*sim.World, host.Host, *host.Scope) error) {
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("node"), func(h host.Host, sc *host.Scope) error { return fn(w, h, sc) }))
	require.NoError(t, w.Close())
}

// offer has each class ask for a percentage of the rate for 20 s.
func offer(t *testing.T, limit int64, demand [4]int64) (usage []bandwidth.Usage) {
	simulate(t, func(_ *sim.World, h host.Host, sc *host.Scope) error {
		l, began := bandwidth.New(h, limit), h.Now()
		sc, cancel := sc.Child(began.Add(20 * time.Second))
		defer cancel()
		g := host.NewGroup(h, sc)
		for c, percent := range demand {
			g.Go("offer", func(sc *host.Scope) (err error) {
				for at := began; err == nil; at = at.Add(20 * time.Millisecond) {
					if at > h.Now() {
						err = h.Sleep(sc, at.Sub(h.Now()))
					}
					err = errors.Join(err, l.Wait(sc, bandwidth.Class(c), rate*percent/100/50))
				}
				return nil
			})
		}
		err := g.Wait()
		usage = l.Usage()
		return err
	})
	return usage
}

func TestClassesShareTheRateByPriority(t *testing.T) {
	for name, tc := range map[string]struct {
		limit        int64
		demand, want [4]int64
	}{
		"unlimited":           {0, [4]int64{200, 200, 200, 200}, [4]int64{200, 200, 200, 200}},
		"below the rate":      {rate, [4]int64{20, 20, 20, 20}, [4]int64{20, 20, 20, 20}},
		"background alone":    {rate, [4]int64{0, 0, 0, 200}, [4]int64{0, 0, 0, 100}},
		"catch-up gets spare": {rate, [4]int64{30, 30, 200, 200}, [4]int64{30, 30, 34, 6}},
		"no class starves":    {rate, [4]int64{200, 200, 200, 200}, [4]int64{82, 6, 6, 6}},
	} {
		for c, u := range offer(t, tc.limit, tc.demand) {
			require.InDelta(t, tc.want[c], float64(u.Bytes)*100/20/rate, 1, "%s: %s", name, u.Class)
		}
	}
}

func TestTailDoesNotWaitBehindLowerClasses(t *testing.T) {
	usage := offer(t, rate, [4]int64{30, 200, 200, 200})
	require.Zero(t, usage[bandwidth.Tail].Waited)
	require.Positive(t, usage[bandwidth.Upload].Waited)
}

func TestStoreChargesPutsAndGets(t *testing.T) {
	var usage []bandwidth.Usage
	simulate(t, func(w *sim.World, h host.Host, sc *host.Scope) error {
		l, p := bandwidth.New(h, rate), make([]byte, rate)
		store := l.SplitStore(w.Store(h), bandwidth.Upload, bandwidth.CatchUp)
		body := objectstore.BytesBody(p)
		err := errors.Join(store.Put(sc, "a", body), store.PutIfAbsent(sc, "b", body), store.GetRange(sc, "b", 0, p))
		usage = l.Usage()
		return err
	})
	for c, seconds := range []int64{0, 2, 1, 0} {
		require.Equal(t, seconds*rate, usage[c].Bytes)
		require.InDelta(t, seconds, usage[c].Waited.Seconds(), 0.15)
	}
}

func TestAPacedUploadIsMeteredAsAPut(t *testing.T) {
	var meter *objectstore.Metered
	simulate(t, func(w *sim.World, h host.Host, sc *host.Scope) error {
		meter = objectstore.WithMeter(h, w.Store(h))
		store := bandwidth.New(h, rate).Store(meter, bandwidth.Upload)
		return errors.Join(objectstore.PutOnce(sc, store, "a", objectstore.BytesBody([]byte("upload"))),
			store.PutIfAbsent(sc, "b", objectstore.BytesBody([]byte("wal"))))
	})
	require.EqualValues(t, len("upload"), meter.Totals()[objectstore.OpPut].Bytes)
	require.EqualValues(t, len("wal"), meter.Totals()[objectstore.OpPutIfAbsent].Bytes)
}
