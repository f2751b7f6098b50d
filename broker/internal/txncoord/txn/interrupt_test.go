package txn

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALossInterruptsEveryIDAfterItsMarkers(t *testing.T) {
	for _, status := range []Status{Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit} {
		m := machineWith(status, 5, NoProducer)
		old := m.store.Get("id").Producer
		m.InterruptAll(at(0))
		if status.open() {
			require.Equal(t, status == PrepareCommit, m.store.Get("id").Marker(0).Commit)
			m.Complete(at(0), "id", 4)
		}
		zombie, survivor := Producer{old.ID, 4}, Producer{old.ID, 9}
		_, err := m.Init(request(zombie), 1000)
		require.ErrorIs(t, err, ErrFenced, status)
		_, err = m.Add(request(old), nil)
		require.ErrorIs(t, err, ErrInterrupted, status)
		_, err = m.End(request(survivor), true, true)
		require.ErrorIs(t, err, ErrInterrupted, status)
		for range 2 {
			next, err := m.End(request(survivor), false, true)
			require.NoError(t, err, status)
			require.Equal(t, Producer{99, 0}, next)
		}
		_, err = m.Init(request(old), 1000)
		require.ErrorIs(t, err, ErrFenced, "only one producer goes on")
	}
}

func TestAnEntryThatMayBeBehindItsPartitionsGetsANewProducerID(t *testing.T) {
	old := machineWith(CompleteCommit, 5, NoProducer).store.Get("id").Producer
	for _, p := range []Producer{NoProducer, {old.ID, 9}} {
		m := machineWith(CompleteCommit, 5, NoProducer)
		m.Losses.StaleBelow = old.ID + 1
		next, err := m.Init(request(p), 1000)
		require.NoError(t, err)
		require.Equal(t, Producer{99, 0}, next)
	}
}
