package partition

import (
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
