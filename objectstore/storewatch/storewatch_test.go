package storewatch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storewatch"
	"github.com/weirmq/weir/sim"
)

// slowStore takes a minute for a put, and never responds to a head that is sent before back.
type slowStore struct {
	objectstore.Store
	h    host.Host
	back host.Time
}

func (s slowStore) Put(sc *host.Scope, _ string, _ objectstore.Body) error {
	return s.h.Sleep(sc, time.Minute)
}

func (s slowStore) Head(sc *host.Scope, _ string) (objectstore.Info, error) {
	if s.h.Now() < s.back {
		return objectstore.Info{}, s.h.Sleep(sc, time.Hour)
	}
	return objectstore.Info{}, objectstore.ErrNotFound
}

func TestOnlyTheEndOfALongOutageAbortsACall(t *testing.T) {
	for name, tc := range map[string]struct {
		outage, took time.Duration
		err          error
		changes      []bool
	}{
		"slow call":    {0, time.Minute, nil, nil},
		"short outage": {7 * time.Second, time.Minute, nil, []bool{true, false}},
		"long outage":  {30 * time.Second, 30 * time.Second, host.ErrTimeout, []bool{true, false}},
	} {
		t.Run(name, func(t *testing.T) {
			w := sim.New(sim.Config{Seed: 1})
			require.NoError(t, w.Do(w.Machine("a"), func(h host.Host, sc *host.Scope) error {
				var changes []bool
				began := h.Now()
				s := storewatch.New(sc, h, slowStore{h: h, back: began.Add(tc.outage)},
					func(down bool) { changes = append(changes, down) })
				require.ErrorIs(t, s.Put(sc, "k", objectstore.BytesBody(nil)), tc.err)
				require.InDelta(t, tc.took.Seconds(), h.Now().Sub(began).Seconds(), 1.1)
				require.Equal(t, tc.changes, changes)
				require.Zero(t, s.Outage())
				return nil
			}))
			require.NoError(t, w.Close())
		})
	}
}
