package hedge_test

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/hedge"
	"github.com/weirmq/weir/sim"
)

const roundTrip = 30 * time.Millisecond

// scripted is a store with a 30 ms round trip. If put is set, it decides the fate of each PUT, counted from 1.
type scripted struct {
	objectstore.Store
	h      host.Host
	put    func(sc *host.Scope, n int, apply func() error) error
	puts   int
	active int
	peak   int
}

func (s *scripted) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	apply := func() error { return s.Store.PutIfAbsent(sc, key, body) }
	if s.put == nil {
		return apply()
	}
	s.puts++
	return s.put(sc, s.puts, apply)
}

func (s *scripted) hang(sc *host.Scope) error {
	s.active++
	s.peak = max(s.peak, s.active)
	err := s.h.Sleep(sc, time.Hour)
	s.active--
	return err
}

// withStore runs fn with a hedged store that has retries below it and has seen warm PUTs.
func withStore(t *testing.T, warm int, fn func(sc *host.Scope, s *scripted, hedged *hedge.Store)) {
	t.Helper()
	latency := sim.Latency{Min: roundTrip / 2, Max: roundTrip / 2}
	w := sim.New(sim.Config{Seed: 1, Store: sim.StoreConfig{Latency: latency}})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		s := &scripted{Store: w.Store(h), h: h}
		hedged := hedge.New(h, objectstore.WithRetry(h, s, objectstore.Policy{}))
		for i := range warm {
			require.NoError(t, putUntilStored(sc, hedged, fmt.Sprint("warm", i)))
		}
		require.Zero(t, hedged.HedgedPuts(), "a healthy store gets no hedges")
		fn(sc, s, hedged)
		return nil
	}))
	require.NoError(t, w.Close())
}

func putUntilStored(sc *host.Scope, store objectstore.Store, key string) error {
	for {
		err := objectstore.PutOnce(sc, store, key, objectstore.BytesBody([]byte("value")))
		if err == nil || objectstore.Definite(err) || sc.Err() != nil {
			return err
		}
	}
}

func TestAHungPutCostsLessThanASecond(t *testing.T) {
	for name, script := range map[string]func(s *scripted, sc *host.Scope, n int, apply func() error) error{
		"the request is lost": func(s *scripted, sc *host.Scope, n int, apply func() error) error {
			if n == 1 {
				return s.hang(sc)
			}
			return apply()
		},
		"the response is lost": func(s *scripted, sc *host.Scope, n int, apply func() error) error {
			if err := apply(); n > 1 {
				return err
			}
			return s.hang(sc)
		},
		"every pooled connection is dead": func(s *scripted, sc *host.Scope, _ int, apply func() error) error {
			if !objectstore.IsHedge(sc) {
				return s.hang(sc)
			}
			return apply()
		},
		"the store rejects a concurrent PUT": func(s *scripted, sc *host.Scope, n int, apply func() error) error {
			if n == 1 {
				return s.hang(sc)
			}
			_ = s.h.Sleep(sc, roundTrip)
			if s.active > 0 {
				return objectstore.ErrConcurrentPut
			}
			return apply()
		},
	} {
		for _, warm := range []int{0, 20} {
			t.Run(fmt.Sprintf("%s after %d PUTs", name, warm), func(t *testing.T) {
				withStore(t, warm, func(sc *host.Scope, s *scripted, hedged *hedge.Store) {
					s.put = func(sc *host.Scope, n int, apply func() error) error { return script(s, sc, n, apply) }
					began := s.h.Now()
					require.NoError(t, putUntilStored(sc, hedged, "key"))
					require.Less(t, s.h.Now().Sub(began), time.Second)
					require.EqualValues(t, 1, hedged.HedgedPuts())
					_, err := s.Head(sc, "key")
					require.NoError(t, err)
				})
			})
		}
	}
}

func TestASecondHedgeReplacesTheOriginal(t *testing.T) {
	withStore(t, 20, func(sc *host.Scope, s *scripted, hedged *hedge.Store) {
		s.put = func(sc *host.Scope, n int, apply func() error) error {
			if n <= 2 {
				return s.hang(sc)
			}
			return apply()
		}
		began := s.h.Now()
		require.NoError(t, putUntilStored(sc, hedged, "key"))
		require.Less(t, s.h.Now().Sub(began), time.Second)
		require.Equal(t, 2, s.peak)
	})
}

func TestAFailedHedgeDecidesNothing(t *testing.T) {
	for _, failure := range []error{errors.New("reset"), objectstore.Denied(errors.New("expired"))} {
		withStore(t, 20, func(sc *host.Scope, s *scripted, hedged *hedge.Store) {
			s.put = func(sc *host.Scope, n int, apply func() error) error {
				if n > 1 {
					return failure
				}
				_ = s.h.Sleep(sc, time.Second)
				return apply()
			}
			require.NoError(t, hedged.PutIfAbsent(sc, "key", objectstore.BytesBody([]byte("value"))))
			_, err := s.Head(sc, "key")
			require.NoError(t, err)
			require.EqualValues(t, s.puts-1, hedged.HedgedPuts(), "hedges are not retried")
		})
	}
}

func TestAHedgeDoesNotMistakeAnotherObjectForItsOwn(t *testing.T) {
	withStore(t, 20, func(sc *host.Scope, s *scripted, hedged *hedge.Store) {
		require.NoError(t, s.Put(sc, "key", objectstore.BytesBody([]byte("other"))))
		s.put = func(sc *host.Scope, n int, apply func() error) error {
			if n == 1 {
				return s.hang(sc)
			}
			return apply()
		}
		var conflict *objectstore.ConflictError
		require.ErrorAs(t, putUntilStored(sc, hedged, "key"), &conflict)
	})
}

func TestTheDelayFollowsASlowStore(t *testing.T) {
	for _, c := range []struct {
		latency   time.Duration
		maxHedges uint64
	}{{600 * time.Millisecond, 4}, {1500 * time.Millisecond, 6}, {5 * time.Second, 55}} {
		withStore(t, 20, func(sc *host.Scope, s *scripted, hedged *hedge.Store) {
			s.put = func(sc *host.Scope, _ int, apply func() error) error {
				if err := s.h.Sleep(sc, c.latency); err != nil {
					return err
				}
				return apply()
			}
			began := s.h.Now()
			for i := range 50 {
				require.NoError(t, putUntilStored(sc, hedged, fmt.Sprint("key", i)))
			}
			require.Less(t, s.h.Now().Sub(began), 50*(c.latency+2*roundTrip))
			require.LessOrEqual(t, hedged.HedgedPuts(), c.maxHedges, "at %v", c.latency)
		})
	}
}

func TestAFullLinkGetsNoHedges(t *testing.T) {
	withStore(t, 20, func(sc *host.Scope, s *scripted, hedged *hedge.Store) {
		s.put = func(sc *host.Scope, _ int, apply func() error) error {
			if err := s.h.Sleep(sc, 3*time.Second); err != nil {
				return err
			}
			return apply()
		}
		putFor20Seconds := func(prefix string) {
			for i := range 40 {
				s.h.Go(sc, "put", func(sc *host.Scope) { _ = putUntilStored(sc, hedged, fmt.Sprint(prefix, i)) })
				require.NoError(t, s.h.Sleep(sc, time.Second/2))
			}
		}
		putFor20Seconds("early")
		atFirst := hedged.HedgedPuts()
		require.Positive(t, atFirst)
		putFor20Seconds("late")
		require.Equal(t, atFirst, hedged.HedgedPuts())
	})
}

func TestAnAbsentStoreGetsOneHedgeASecond(t *testing.T) {
	withStore(t, 20, func(sc *host.Scope, s *scripted, hedged *hedge.Store) {
		back := s.h.Now().Add(50 * time.Second)
		s.put = func(sc *host.Scope, _ int, apply func() error) error {
			if s.h.Now() < back {
				return s.hang(sc)
			}
			return apply()
		}
		g := host.NewGroup(s.h, sc)
		for i := range 8 {
			g.Go("test.put", func(sc *host.Scope) error { return putUntilStored(sc, hedged, fmt.Sprint("key", i)) })
		}
		require.NoError(t, g.Wait())
		require.Less(t, s.h.Now().Sub(back), 4*time.Second, "the hedges find that the store is back")
		require.LessOrEqual(t, s.puts, 8+16+50+8, "the originals, the burst, one a second and the winners")
		require.LessOrEqual(t, s.peak, 2*8+1)
	})
}

// lateReader reads the body of its first PUT only after a second, whatever its scope says.
type lateReader struct {
	objectstore.Store
	h    host.Host
	read []byte
	err  error
}

func (s *lateReader) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if objectstore.IsHedge(sc) {
		return s.Store.PutIfAbsent(sc, key, body)
	}
	r := body.Open(sc)
	_ = s.h.Sleep(nil, time.Second)
	s.read, s.err = io.ReadAll(r)
	return s.err
}

func TestALoserCannotReadTheBodyAfterTheCall(t *testing.T) {
	withStore(t, 0, func(sc *host.Scope, s *scripted, _ *hedge.Store) {
		late := &lateReader{Store: s, h: s.h}
		require.NoError(t, putUntilStored(sc, hedge.New(s.h, late), "key"))
		require.NoError(t, late.err, "the call does not wait for the loser")
		require.NoError(t, s.h.Sleep(sc, time.Second))
		require.ErrorIs(t, late.err, host.ErrCancelled)
		require.Empty(t, late.read)
	})
}
