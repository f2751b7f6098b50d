package coordinator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/clientmem"
)

func memoryOf(limit int64) *Memory {
	return NewMemory(clientmem.NewPool(0).Share(clientmem.Coordinators, limit))
}

func requireFree(t *testing.T, a *Account, newcomers, growth int) {
	t.Helper()
	gotNew, gotGrowth := a.Free()
	require.Equal(t, [2]int{newcomers, growth}, [2]int{gotNew, gotGrowth}, "for newcomers, for growth")
}

func TestPartitionsShareOneBudget(t *testing.T) {
	m := memoryOf(1600)
	a, b, txns := m.Account(GroupState), m.Account(GroupState), m.Account(TransactionState)
	a.Set(1000)
	requireFree(t, &b, 400, 600)
	b.Set(400)
	requireFree(t, &a, 0, 200)
	requireFree(t, &txns, 100, 200)
	a.Set(0)
	requireFree(t, &b, 1000, 1200)
}

func TestStateLoadedAboveTheBudgetHasRoomToGoOn(t *testing.T) {
	a := memoryOf(1600).Account(GroupState)
	a.Load(5000)
	requireFree(t, &a, 0, 200)
	a.Set(5200)
	requireFree(t, &a, 0, 0)
	a.Set(3000)
	requireFree(t, &a, 0, 200)
	a.Set(1000)
	requireFree(t, &a, 400, 600)
}

func TestExistingStateHasRoomToGoOnWhenConnectionsTakeThePool(t *testing.T) {
	pool := clientmem.NewPool(6400)
	a := NewMemory(pool.Share(clientmem.Coordinators, 0)).Account(GroupState)
	a.Set(3500)
	require.EqualValues(t, 4000, pool.Used(), "with the room for growth")
	pool.Share(clientmem.Connections, 0).Add(6400)
	requireFree(t, &a, 0, 200)
	a.Set(3700)
	requireFree(t, &a, 0, 0)
	a.Set(0)
	require.EqualValues(t, 6400, pool.Used())
}

func TestATenantIsChargedForWhatItHoldsNow(t *testing.T) {
	const limit = 16 << 20
	m, items := memoryOf(limit), map[string]int{"ns.a.g": limit / 16 * 15}
	a, other := m.Account(GroupState), m.Account(GroupState)
	a.WeighWith(func(report func(string, int)) {
		for name, bytes := range items {
			report(name, bytes/3)
		}
	})
	free := func(name string) [2]int {
		newcomers, growth := other.FreeFor(name)
		return [2]int{newcomers, growth}
	}
	a.Load(limit / 2)
	a.Set(items["ns.a.g"])
	require.Zero(t, free("ns.a.new"))
	require.Equal(t, [2]int{limit / 64, limit / 256 * 15}, free("ns.b.new"), "although growth has used the room")

	items = map[string]int{"ns.b.g": limit / 2, "plain": limit / 4}
	a.Set(limit / 4 * 3)
	require.Zero(t, a.For(clientmem.OwnerOf("ns.a."), 0).Held())
	require.InDelta(t, limit/2, a.For(clientmem.OwnerOf("ns.b."), 0).Held(), 10)
	a.Load(3 * limit)
	require.Equal(t, [2]int{0, limit / 16}, free("ns.b.g"), "stored state has room to go on")
	a.Set(0)
	require.Equal(t, free("ns.a.new"), free("ns.b.new"))
}
