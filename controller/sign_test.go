package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// TestAnOlderHeartbeatDoesNotTakeANewerOnesPlace: what it says is durable is what a recovery must find.
func TestAnOlderHeartbeatDoesNotTakeANewerOnesPlace(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("c"), func(h host.Host, _ *host.Scope) error {
		c := &Controller{h: h, signs: map[int32]sign{}}
		c.signsMu.Init(h)
		for _, q := range []api.HeartbeatRequest{
			{Broker: 1, Epoch: 2, Number: 5}, {Broker: 1, Epoch: 2, Number: 4}, {Broker: 1, Epoch: 1, Number: 9},
			{Broker: 2, Epoch: 1, Number: 1}, {Broker: 2, Epoch: 2, Number: 1},
		} {
			c.noteSign(q, 0)
		}
		one, _ := c.signOf(1)
		require.EqualValues(t, 5, one.beat.Number)
		two, _ := c.signOf(2)
		require.EqualValues(t, 2, two.beat.Epoch)
		return nil
	}))
	require.NoError(t, w.Close())
}
