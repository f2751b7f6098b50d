package partition

import (
	"encoding/hex"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
)

func txnBatch(t require.TestingT, id int64, epoch int16, seq int32) batch.Batch {
	o := batch.Options{ProducerID: id, ProducerEpoch: epoch, BaseSequence: seq, Transactional: true}
	b, err := batch.Build(o, batch.Record{Timestamp: 3})
	require.NoError(t, err)
	return b
}

func permit(l *Log, ordinal int64) Permit {
	return Permit{Granted: true, Ordinal: ordinal, Since: l.LogEnd()}
}

// appendTxn appends one record of the transaction with that ordinal.
func appendTxn(t require.TestingT, l *Log, id int64, epoch int16, seq int32, ordinal int64) batch.Batch {
	b := txnBatch(t, id, epoch, seq)
	_, err := l.AppendPermitted(b, permit(l, ordinal))
	require.NoError(t, err)
	return b
}

func marker(t require.TestingT, l *Log, m Marker) batch.Batch {
	b, err := l.MarkerBatch(m, 7)
	require.NoError(t, err)
	return b
}

// end appends a marker that is no duplicate.
func end(t require.TestingT, l *Log, m Marker) batch.Batch {
	b := marker(t, l, m)
	d, err := l.Append(b)
	require.NoError(t, err)
	require.False(t, d.Duplicate)
	return b
}

func TestLastStableWaitsForADurableMarker(t *testing.T) {
	l := empty(t)
	appendTo(t, l, plain(t, 1, 0))
	appendTxn(t, l, 1, 0, 0, 0)
	appendTxn(t, l, 2, 0, 0, 0)
	l.Durable(3)
	end(t, l, Marker{ProducerID: 1, Commit: true})
	end(t, l, Marker{ProducerID: 2})
	require.Equal(t, int64(1), l.LastStable())
	l.Durable(4)
	require.Equal(t, int64(2), l.LastStable())
	l.Durable(5)
	require.Equal(t, int64(5), l.LastStable())
}

// midTransaction is a log in which producer 1, at epoch 2, has committed transaction 4 and opened the next.
func midTransaction(t *testing.T) *Log {
	l := empty(t)
	appendTxn(t, l, 1, 2, 0, 4)
	end(t, l, Marker{ProducerID: 1, ProducerEpoch: 2, Commit: true, CoordinatorEpoch: 3, Ordinal: 4})
	appendTxn(t, l, 1, 2, 1, 5)
	return reopen(t, l, 2)
}

func TestMarkersAreFenced(t *testing.T) {
	for name, c := range map[string]struct {
		epoch       int16
		coordinator int32
		ordinal     int64
		duplicate   bool
		err         error
	}{
		"next":                 {epoch: 2, coordinator: 3, ordinal: 5},
		"next, with new epoch": {epoch: 3, coordinator: 4, ordinal: 7},
		"repeated":             {epoch: 2, coordinator: 4, ordinal: 4, duplicate: true},
		"delayed":              {epoch: 1, coordinator: 1, ordinal: 2, duplicate: true},
		"old producer":         {epoch: 1, coordinator: 3, ordinal: 5, err: ErrProducerEpoch},
		"old coordinator":      {epoch: 2, coordinator: 2, ordinal: 5, err: ErrCoordinatorFenced},
		"operator":             {epoch: 2, coordinator: 3, ordinal: OperatorOrdinal},
		"outdated operator":    {epoch: 1, coordinator: 3, ordinal: OperatorOrdinal, err: ErrProducerEpoch},
	} {
		l := midTransaction(t)
		d, err := l.Append(marker(t, l, Marker{1, c.epoch, false, c.coordinator, c.ordinal}))
		require.ErrorIs(t, err, c.err, name)
		require.Equal(t, c.duplicate, d.Duplicate, name)
		l.Durable(l.LogEnd())
		require.Equal(t, c.err != nil || c.duplicate, l.LastStable() == 2, "%s: the transaction stays open", name)
	}
}

func TestAnOperatorDoesNotFenceTheCoordinator(t *testing.T) {
	l := midTransaction(t)
	end(t, l, Marker{ProducerID: 1, ProducerEpoch: 2, CoordinatorEpoch: 99, Ordinal: OperatorOrdinal})
	end(t, l, Marker{ProducerID: 1, ProducerEpoch: 2, CoordinatorEpoch: 3, Ordinal: 5})
}

func TestOpeningATransaction(t *testing.T) {
	l := midTransaction(t)
	granted := permit(l, 5)
	refused := func(b batch.Batch, p Permit) error { _, err := l.CheckPermitted(b, p); return err }
	require.False(t, l.NeedsPermit(txnBatch(t, 1, 2, 2)), "it is open")
	require.True(t, l.NeedsPermit(txnBatch(t, 1, 3, 0)), "the next epoch")
	require.ErrorIs(t, refused(txnBatch(t, 1, 3, 0), permit(l, 6)), ErrTransaction, "before the marker")
	require.ErrorIs(t, refused(from(t, 1, 2, 2, 1, 0), Permit{}), ErrTransaction, "not transactional")

	end(t, l, Marker{ProducerID: 1, ProducerEpoch: 2, CoordinatorEpoch: 3, Ordinal: 5})
	require.False(t, l.NeedsPermit(txnBatch(t, 1, 2, 1)), "a duplicate")
	require.ErrorIs(t, refused(txnBatch(t, 1, 2, 2), Permit{}), ErrTransaction)
	require.ErrorIs(t, refused(txnBatch(t, 1, 2, 2), granted), ErrTransaction, "the marker overtook it")
	require.NoError(t, refused(txnBatch(t, 1, 2, 2), permit(l, 6)))
	require.ErrorIs(t, refused(txnBatch(t, 2, 0, 1), Permit{Granted: true, FromZero: true}), ErrOutOfOrderSequence)
}

// The partition has lost the transaction of ordinal 5, whose commit marker a new coordinator sends again.
func TestAMarkerThatIsSentAgainAfterALossEndsNoLaterTransaction(t *testing.T) {
	for _, isKnown := range []bool{false, true} {
		l := empty(t)
		if isKnown {
			end(t, l, Marker{ProducerID: 1, ProducerEpoch: 1, CoordinatorEpoch: 3, Ordinal: 4})
		}
		b, granted := txnBatch(t, 1, 2, 0), permit(l, 6)
		_, needed := l.Fence(b, granted)
		require.False(t, needed, "the previous transaction may have had other partitions")

		granted.FollowsMarker = true
		_, err := l.CheckPermitted(b, granted)
		require.ErrorIs(t, err, ErrTransactionRetry)
		fence, needed := l.Fence(b, granted)
		require.True(t, needed)
		end(t, l, fence)
		_, err = l.AppendPermitted(b, granted)
		require.NoError(t, err)

		again := Marker{ProducerID: 1, ProducerEpoch: 2, Commit: true, CoordinatorEpoch: 4, Ordinal: 5}
		d, err := l.Append(marker(t, l, again))
		require.NoError(t, err)
		require.True(t, d.Duplicate)
	}
}

func TestOpenTransactionsAreLimitedAndNeverExpire(t *testing.T) {
	l := empty(t)
	for id := range int64(MaxOpenTransactions) {
		appendTxn(t, l, id, 0, 0, 0)
	}
	late := txnBatch(t, 1<<20, 0, 0)
	granted := permit(l, 0)
	_, err := l.CheckPermitted(late, granted)
	require.ErrorIs(t, err, ErrTransactionRetry)

	end(t, l, Marker{ProducerID: 1 << 20})
	end(t, l, Marker{ProducerID: 0})
	end(t, l, Marker{ProducerID: 1})
	l.Expire(everyone)
	require.Len(t, l.State().Producers(), MaxOpenTransactions-2)
	_, err = l.CheckPermitted(late, granted)
	require.ErrorIs(t, err, ErrTransactionRetry, "its marker came and has expired")
	require.Equal(t, int64(2), reopen(t, l, 2).LastStable())
}

func TestOnlyAnAbortEndsATransactionThatWasOpenAtALoss(t *testing.T) {
	l := midTransaction(t)
	require.NoError(t, l.State().SkipTo(10))
	l = reopen(t, l, 3)
	_, err := l.Append(txnBatch(t, 1, 2, 2))
	require.ErrorIs(t, err, ErrInDoubt)
	commit := Marker{ProducerID: 1, ProducerEpoch: 2, Commit: true, CoordinatorEpoch: 3, Ordinal: 6}
	_, err = l.Append(marker(t, l, commit))
	require.ErrorIs(t, err, ErrInDoubt)
	end(t, l, Marker{ProducerID: 1, ProducerEpoch: 2, CoordinatorEpoch: 3, Ordinal: OperatorOrdinal})
	end(t, l, commit)
	index := l.State().Aborts()
	got, _ := index.Find(0, 12, nil).Lookup(1, 2)
	require.Equal(t, Aborted{ProducerID: 1, First: 2, Last: 10}, got)
}

func TestTheStateStaysSmallOverAMillionAborts(t *testing.T) {
	const aborts, producers = 1_000_000, 64
	l, pages, largest := empty(t), map[int64]batch.Batch{}, 0
	var records []batch.Batch
	for id := range int64(producers) {
		records = append(records, txnBatch(t, id, 0, 0))
	}
	for i := range int64(aborts) {
		b := records[i%producers]
		b.SetBaseOffset(2 * i)
		b.SetLeaderEpoch(1)
		m, err := l.MarkerBatch(Marker{ProducerID: i % producers, Ordinal: i}, 0)
		m.SetBaseOffset(2*i + 1)
		m.SetLeaderEpoch(1)
		if err = errors.Join(err, l.State().Apply(b), l.State().Apply(m)); err != nil {
			t.Fatal(err)
		}
		if len(m) > batch.MarkerSize {
			pages[m.BaseOffset()] = m
		}
		if i%1021 == 0 {
			largest = max(largest, len(l.State().Snapshot()))
		}
	}
	t.Logf("the largest sampled state has %d bytes; %d pages", largest, len(pages))
	require.Less(t, largest, 32<<10)
	index := reopen(t, l, 2).State().Aborts()
	for i := int64(0); i < aborts; i += 9973 {
		reads := 0
		got, _ := index.Find(2*i, 2*i+1, func(ref AbortSpan) []AbortSpan {
			page, err := DecodeAbortPage(ref, pages[ref.Ref])
			require.NoError(t, err)
			reads++
			return page
		}).Lookup(i%producers, 2*i)
		require.Equal(t, Aborted{ProducerID: i % producers, First: 2 * i, Last: 2*i + 1}, got)
		require.LessOrEqual(t, reads, 2)
	}
}

func TestMarkerBytesAreGolden(t *testing.T) {
	l := empty(t)
	b := marker(t, l, Marker{ProducerID: 1, ProducerEpoch: 2, Commit: true, CoordinatorEpoch: 3, Ordinal: 4})
	require.Len(t, b, batch.MarkerSize)
	require.Equal(t, "30000000"+"0800000001"+"1c"+"0000"+"00000003"+"0000000000000004"+"00",
		hex.EncodeToString(b.Payload()))
}

// FuzzMarker: whatever a control batch holds, the state after it can be stored and restored.
func FuzzMarker(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1}, make([]byte, markerValueSize))
	f.Add(make([]byte, markerKeySize), abortPage{0, full(f).aborts.levels()[0]}.encode(make([]byte, markerValueSize)))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		s := full(t)
		b, err := batch.Build(batch.Options{ProducerID: 8, Transactional: true, Control: true},
			batch.Record{Key: key, Value: value})
		require.NoError(t, err)
		b.SetBaseOffset(s.End())
		b.SetLeaderEpoch(s.LeaderEpoch())
		require.NoError(t, s.Apply(b))
		_, err = Restore(s.Snapshot())
		require.NoError(t, err)
		_, _, _ = batch.Batch(append(b[:batch.HeaderSize:batch.HeaderSize], value...)).ControlRecord()
	})
}
