package sim_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/lifetime"
	"github.com/weirmq/weir/sim"
)

func TestLoansLastUntilAllUnitsAreBack(t *testing.T) {
	w := newWorld(t, sim.Config{Seed: 1})
	m := w.Machine("a")
	var slots host.Semaphore
	var borrowedAt host.Time
	require.NoError(t, w.Do(m, func(h host.Host, sc *host.Scope) error {
		slots.Init(h, 3)
		borrowedAt = w.Now()
		assert.True(t, slots.TryAcquire(1))
		assert.NoError(t, h.Sleep(sc, time.Second))
		return slots.Acquire(sc, 2)
	}))
	slots.Release(2)
	loans := sim.Loans(m)
	require.Len(t, loans, 1)
	require.EqualValues(t, 1, loans[0].Units)
	require.Equal(t, borrowedAt, loans[0].Since)
	require.Contains(t, loans[0].String(), "TestLoansLastUntilAllUnitsAreBack", "it names the creator of the pool")

	slots.Release(1)
	require.Empty(t, sim.Loans(m))
}

func TestTheEndOfALifetimeTakesBackItsLoans(t *testing.T) {
	w := newWorld(t, sim.Config{Seed: 1})
	m := w.Machine("a")
	require.NoError(t, w.Do(m, func(h host.Host, sc *host.Scope) error {
		life := lifetime.New(sc, h, nil)
		var outside, inside host.Loans
		outside.Init(h, "outside", host.LongTerm)
		inside.Init(life.Host(), "inside", host.LongTerm)
		outside.Borrow(1)
		inside.Borrow(1)
		_, err := life.End(sc, 0)
		return err
	}))
	loans := sim.Loans(m)
	require.Len(t, loans, 1)
	require.Equal(t, "outside", loans[0].Pool)
}
