package kafka

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestOverdueBatchesKeepALimitedNumberOfConnections(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		const memory = 10 * connBytes
		var all, conns host.Semaphore
		all.Init(h, memory)
		conns.Init(h, 1)
		first := overdueShare{all: &all, conns: &conns}
		second := first
		assert.True(t, first.acquire(1))
		assert.True(t, first.acquire(2), "a connection counts once")
		first.release(1)
		assert.False(t, second.acquire(3))
		first.release(2)
		assert.True(t, second.acquire(3))
		second.release(3)
		assert.True(t, all.TryAcquire(memory), "a refusal keeps no memory")
		return nil
	}))
}
