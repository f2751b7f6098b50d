package txn

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestMemoryEstimateFollowsTheHeap(t *testing.T) {
	live, _ := Restore(nil)
	durable, _ := Restore(nil)
	m, before := NewMachine(Now{}, live, 1<<30), liveHeap()
	for i := range 5000 {
		_, err := m.Init(Request{ID: fmt.Sprintf("%036d", i), Producer: NoProducer, FreshID: int64(i)}, 1000)
		require.NoError(t, err)
		require.NoError(t, durable.Apply(m.TakeRecords()[0].Data))
	}
	heap := liveHeap() - before + len(durable.Snapshot())*3/2
	require.InDelta(t, 1.1, float64(m.Memory())/float64(heap), 0.2)
}

func TestFullMemoryRefusesOnlyNewIDs(t *testing.T) {
	store, _ := Restore(nil)
	m := NewMachine(Now{}, store, 1<<30)
	_, err := m.Init(Request{ID: "old", Producer: NoProducer, FreshID: 1}, 1000)
	require.NoError(t, err)
	m.LimitMemory(0, 1000)
	_, err = m.Init(Request{ID: "new", Producer: NoProducer, FreshID: 2}, 1000)
	require.ErrorIs(t, err, ErrFull)
	p, err := m.Init(Request{ID: "old", Producer: NoProducer, FreshID: -1}, 1000)
	require.NoError(t, err)
	_, err = m.Add(Request{ID: "old", Producer: p}, []Partition{{Index: 1}})
	require.NoError(t, err)
	m.LimitMemory(0, 0)
	_, err = m.End(Request{ID: "old", Producer: p}, true, true)
	require.NoError(t, err)
}
