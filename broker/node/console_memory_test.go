package node

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestTheConsoleRefusesLargeResponsesBeyondItsShare(t *testing.T) {
	const mib = 1 << 20
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, first *host.Scope) error {
		second, cancel := first.Child(0)
		defer cancel()
		n := &Node{}
		m := &n.consoleMemory
		m.init(h, 16*mib)
		m.begin(first)
		m.begin(second)
		assert.True(t, m.admit(first, 8*mib) && m.admit(first, 16*mib) && m.admit(first, mib))
		assert.EqualValues(t, 48*mib, transitMemory(n))
		assert.False(t, m.admit(second, mib))
		assert.True(t, m.admit(second, consoleSmallBytes))
		m.end(first)
		assert.True(t, m.admit(second, mib))
		m.end(second)
		m.admit(second, mib)
		assert.Zero(t, transitMemory(n), "a response after its request has ended is not kept")
		return nil
	}))
}
