package fsck

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/partition"
)

// transactionLog returns the batches of 900 transactions, most of them aborted, and of one that is open.
func transactionLog(t testing.TB) (batches []batch.Batch, state []byte) {
	l, err := partition.Open(0, 0, 0, partition.NewState())
	require.NoError(t, err)
	for i := range int64(901) {
		o := batch.Options{ProducerID: i % 2, ProducerEpoch: int16(i / 2), Transactional: true}
		data, err := batch.Build(o, batch.Record{})
		require.NoError(t, err)
		marker, err := l.MarkerBatch(partition.Marker{
			ProducerID: i % 2, ProducerEpoch: o.ProducerEpoch + 1, Commit: i%5 == 0, CoordinatorEpoch: 2, Ordinal: i,
		}, 0)
		require.NoError(t, err)
		for _, b := range []batch.Batch{data, marker}[:min(2, 901-i)] {
			_, err = l.AppendPermitted(b, partition.Permit{Granted: true, Ordinal: i})
			require.NoError(t, err)
			batches = append(batches, b)
		}
	}
	return batches, l.State().Snapshot()
}

func TestTheTransactionsOfAStateAreComparedWithTheLog(t *testing.T) {
	batches, snapshot := transactionLog(t)
	for _, start := range []int{0, 1, 1000, 1001} {
		log := newTracker(start == 0)
		for _, b := range batches[start:] {
			info, _, _, err := decodeBatch(b)
			require.NoError(t, err)
			require.Empty(t, log.add(&info, 0))
		}
		for want, damage := range map[string]func(*partState){
			"":                    func(*partState) {},
			"lacks the aborted":   func(s *partState) { s.aborts[0] = s.aborts[0][1:] },
			"aborted transaction": func(s *partState) { s.aborts[0][0].first++ },
			"does not abort":      func(s *partState) { s.aborts[0] = append(s.aborts[0], abortSpan{0, 1800, 1801}) },
			"which lacks them":    func(s *partState) { s.aborts[1][1].ref += 2 },
			"open since":          func(s *partState) { s.producers[1].open = -1 },
			"has ordinal":         func(s *partState) { s.producers[0].ordinal-- },
			"coordinator epoch 1": func(s *partState) { s.producers[0].coordinator-- },
		} {
			s, err := decodeState(snapshot)
			require.NoError(t, err)
			damage(s)
			why := log.differs(s)
			require.Contains(t, why, want, "from offset %d", start)
			require.Equal(t, want == "", why == "", why)
		}
		repeated, _, _, err := decodeBatch(batches[len(batches)-2])
		require.NoError(t, err)
		require.Contains(t, log.add(&repeated, 0), "has a marker")
	}
}

func TestGoldenTransactionState(t *testing.T) {
	s, err := decodeState(dump(t, "../partition/testdata/state-v2.hex"))
	require.NoError(t, err)
	require.Equal(t, []abortSpan{{6, 14, 15}, {7, 16, 17}}, s.aborts[0])
	require.Equal(t, []abortSpan{{17, 10, 13}}, s.aborts[1])
}

func FuzzMarker(f *testing.F) {
	batches, _ := transactionLog(f)
	for _, b := range batches {
		if b.BaseOffset() == 1 || len(b) > batch.MarkerSize {
			f.Add(b.Payload())
		}
	}
	f.Fuzz(func(t *testing.T, records []byte) {
		m, err := decodeMarker(&batchInfo{base: 1 << 20, count: 1, txn: true}, records)
		require.Equal(t, err == nil, m != nil)
	})
}
