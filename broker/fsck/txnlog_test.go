package fsck

import (
	"bytes"
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
)

func goldenTransactions(t testing.TB) []byte {
	return dump(t, "../internal/txncoord/txn/testdata/snapshot-v1.hex")
}

func TestTransactionLogDecoders(t *testing.T) {
	t.Run("complete", func(t *testing.T) { checkTransactionDecoders(t, goldenTransactions(t)) })
	t.Run("pipelined", func(t *testing.T) {
		checkTransactionDecoders(t, dump(t, "../internal/txncoord/txn/testdata/snapshot-pipelined.hex"))
	})
}

func checkTransactionDecoders(t *testing.T, golden []byte) {
	ids, err := decodeTxnState(golden)
	require.NoError(t, err)
	require.Equal(t, 6, ids)
	for i := range golden {
		flipped := bytes.Clone(golden)
		flipped[i] ^= 1
		_, err = decodeTxnState(flipped)
		require.Error(t, err, "bit flip at %d", i)
		_, err = decodeTxnState(golden[:i])
		require.Error(t, err, "truncated to %d", i)
	}
	records := golden[9:]
	id, size, err := decodeTxnRecord(records)
	require.NoError(t, err)
	require.Equal(t, "CompleteAbort", string(id))
	_, err = decodeTxnEntry(records[:size])
	require.NoError(t, err)
	_, err = decodeTxnEntry(records)
	require.ErrorContains(t, err, "bytes follow")
}

func TestAReservedNameAloneDoesNotMakeATopicInternal(t *testing.T) {
	marked := uuid.UUID([]byte("weir-int12345678"))
	require.Nil(t, decoderOf(&metadata.Topic{Name: txnTopic, ID: uuid.UUID{1}}))
	require.NotNil(t, decoderOf(&metadata.Topic{Name: txnTopic, ID: marked}))
	require.NotNil(t, decoderOf(&metadata.Topic{Name: groupTopic, ID: uuid.UUID{1}}))
}

func FuzzTransactionLog(f *testing.F) {
	f.Add(goldenTransactions(f))
	f.Add(goldenTransactions(f)[9:])
	f.Fuzz(func(t *testing.T, p []byte) {
		_, entryErr := decodeTxnEntry(p)
		ids, stateErr := decodeTxnState(p)
		require.False(t, entryErr == nil && stateErr == nil)
		require.LessOrEqual(t, ids*txnRecordFixed, len(p))
	})
}
