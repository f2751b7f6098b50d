package storage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

func TestReadLimiter(t *testing.T) {
	holder := holderEpoch{broker: 1, epoch: 1}
	for name, c := range map[string]struct {
		outcome  error // of the reads that fill the limit, after a second
		next     holderEpoch
		patience time.Duration
		waits    time.Duration
		err      error
	}{
		"answered":            {nil, holder, time.Minute, time.Second, nil},
		"never sent":          {rpc.ErrUnreachable, holder, time.Minute, time.Second, nil},
		"abandoned":           {rpc.ErrUnknown, holder, time.Minute, 3 * time.Second, nil},
		"out of patience":     {rpc.ErrUnknown, holder, 2 * time.Second, 2 * time.Second, host.ErrTimeout},
		"another broker":      {rpc.ErrUnknown, holderEpoch{broker: 2, epoch: 1}, time.Minute, 0, nil},
		"the holder restarts": {rpc.ErrUnknown, holderEpoch{broker: 1, epoch: 2}, time.Minute, 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var waited time.Duration
			var got error
			w := sim.New(sim.Config{Seed: 1})
			require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
				l, began := newReadLimiter(h), h.Now()
				return fanout.Each(sc, h, readsPerHolder+1, readsPerHolder+1, func(sc *host.Scope, i int) (err error) {
					if i < readsPerHolder {
						_, _ = l.do(sc, holder, began.Add(time.Minute), func() ([]byte, error) {
							err = h.Sleep(sc, time.Second)
							return nil, c.outcome
						})
						return err
					}
					err = h.Sleep(sc, time.Millisecond)
					_, got = l.do(sc, c.next, began.Add(c.patience), func() ([]byte, error) { return nil, nil })
					waited = h.Now().Sub(began)
					return err
				})
			}))
			require.NoError(t, w.Close())
			require.ErrorIs(t, got, c.err)
			require.InDelta(t, c.waits, waited, float64(10*time.Millisecond))
		})
	}
}
