package queue

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFailedMoveIsRetriedSoonAndThenLessOften(t *testing.T) {
	var failures moveFailures
	var pauses []int64
	now := int64(1_000_000)
	for range 7 {
		pauses = append(pauses, failures.add(7, now))
		now += pauses[len(pauses)-1]
	}
	require.Equal(t, []int64{500, 500, 1000, 2000, 4000, 5000, 5000}, pauses)
	failures.noteSuccess(8)
	require.EqualValues(t, 5000, failures.add(7, now), "another record may have another target")
	failures.noteSuccess(7)
	require.EqualValues(t, 500, failures.add(9, now), "the series has ended")
	require.EqualValues(t, 500, failures.add(10, now+2*moveFailuresEndMs), "a much later failure begins a new one")
}

// A failed move may have stored its copy. The record's last receipt must then not put it under a lease again.
func TestALeaseStaysOverOnceItsRecordHasBegunToMove(t *testing.T) {
	const (
		leasedAt = 1_000_000
		movedAt  = leasedAt + 2000
		count    = 1
	)
	scan := func(d *Dispatcher, parks bool, now int64) ([]Entry, []Move) {
		s := &Scan{Policy: Policy{MaxCount: count, Parks: parks}, End: 1, Max: 1, MaxBytes: 1, LeaseMs: 1000}
		return scanAll(d, s, func(int64) Record { return Record{} }, now)
	}
	uses := map[string]func(*testing.T, *Dispatcher){
		"returned": func(_ *testing.T, d *Dispatcher) { d.Return(0, count) },
		"extended": func(t *testing.T, d *Dispatcher) {
			require.ErrorIs(t, d.Hide(0, count, 60_000, Rules{LateExtensions: true}, movedAt), ErrNotInFlight)
		},
		"accepted strictly": func(t *testing.T, d *Dispatcher) {
			require.ErrorIs(t, d.Accept(0, count, Rules{StrictReceipts: true}, movedAt), ErrNotInFlight)
		},
	}
	// failMove uses the receipt during a move, and after its failure.
	failMove := func(t *testing.T, parks bool, use func(*testing.T, *Dispatcher)) *Dispatcher {
		d := NewDispatcher(Ledger{})
		found, _ := scan(d, parks, leasedAt)
		require.Len(t, found, 1)
		_, moves := scan(d, parks, movedAt)
		require.Len(t, moves, 1)

		use(t, d)
		d.Moved(0, false, movedAt)
		use(t, d)
		return d
	}
	for name, use := range uses {
		t.Run(name, func(t *testing.T) {
			d := failMove(t, false, use)
			found, moves := scan(d, false, movedAt+moveRetryMs)
			require.Empty(t, found)
			require.Equal(t, []Move{{Offset: 0, Reason: Exhausted}}, moves)
			d.Moved(0, true, movedAt+moveRetryMs)
			require.Zero(t, d.Retrying())
		})
		t.Run(name+" while parked", func(t *testing.T) {
			nextLeader := NewDispatcher(failMove(t, true, use).Ledger)
			use(t, nextLeader)
			found, _ := scan(nextLeader, true, movedAt+moveRetryMs)
			require.Empty(t, found)
			require.EqualValues(t, 1, nextLeader.Parked())
		})
	}
}

func TestTheLastReceiptCannotTakeAParkedRecordBack(t *testing.T) {
	const now = 1_000_000
	d := NewDispatcher(Ledger{})
	d.set(Entry{one(0), Lease{Count: 1, Until: parkedUntil}})
	require.ErrorIs(t, d.Hide(0, 1, 0, Rules{}, now), ErrNotInFlight)
	require.ErrorIs(t, d.Reject(0, 1, true, now), ErrNotInFlight)
	require.EqualValues(t, 1, d.Parked())
}
