package objectstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// Every start of a node waits for the probe, so a further test has to run beside the others.
func TestTheProbeTakesSevenRoundTrips(t *testing.T) {
	const oneWay = 15 * time.Millisecond
	w := sim.New(sim.Config{Seed: 1, Store: sim.StoreConfig{Latency: sim.Latency{Min: oneWay, Max: oneWay}}})
	require.NoError(t, w.Do(w.Machine("a"), func(h host.Host, sc *host.Scope) error {
		began := h.Now()
		err := objectstore.Probe(sc, h, w.Store(h))
		require.EqualValues(t, 7, h.Now().Sub(began)/(2*oneWay))
		return err
	}))
	require.Empty(t, w.Objects())
	require.NoError(t, w.Close())
}
