package txncoord

import (
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/rpc"
)

var (
	sampleTarget     = txn.Partition{Topic: [16]byte{0xaa, 15: 0xbb}, Index: 3}
	sampleEnrollment = Enrollment{"id", txn.Producer{ID: 1, Epoch: 2}, true, []txn.Partition{sampleTarget}}
	sampleWrite      = markerWrite{sampleTarget, partition.Marker{
		ProducerID: 1, ProducerEpoch: 2, Commit: true, CoordinatorEpoch: 4, Ordinal: 5,
	}}
)

func TestMessageLayouts(t *testing.T) {
	const target, producer = "aa0000000000000000000000000000bb" + "00000003", "0000000000000001" + "0002" + "01"
	require.Equal(t, producer+"0002"+"6964"+target, hex.EncodeToString(encodeEnrollment(sampleEnrollment)))
	require.Equal(t, target+producer+"00000004"+"0000000000000005", hex.EncodeToString(sampleWrite.appendTo(nil)))
	require.Equal(t, "0000000000000005"+"000102030405060708090a0b", hex.EncodeToString(encodeEnrolled(5, outcomes)))
	require.LessOrEqual(t, enrollRequestMax, rpc.Urgent.PayloadMax())

	e, err := decodeEnrollment(encodeEnrollment(sampleEnrollment))
	require.NoError(t, err)
	require.Equal(t, sampleEnrollment, e)
	writes, err := decodeMarkerWrites(sampleWrite.appendTo(nil))
	require.NoError(t, err)
	require.Equal(t, []markerWrite{sampleWrite}, writes)
}

func TestUnknownErrorsTravelAsRetriable(t *testing.T) {
	sent := appendOutcomes(nil, []error{replica.ErrStorage, fmt.Errorf("at 5: %w", partition.ErrCoordinatorFenced)})
	errs, err := decodeOutcomes(append(sent, 200), 3)
	require.NoError(t, err)
	retry := coordinator.ErrNotAvailable
	require.Equal(t, []error{retry, partition.ErrCoordinatorFenced, retry}, errs)
}

func FuzzDecodeMessages(f *testing.F) {
	f.Add(encodeEnrollment(sampleEnrollment))
	f.Add(sampleWrite.appendTo(nil))
	f.Add(encodeEnrolled(5, outcomes[:2]))
	f.Fuzz(func(t *testing.T, p []byte) {
		if e, err := decodeEnrollment(p); err == nil {
			require.Len(t, encodeEnrollment(e), len(p))
		}
		if writes, err := decodeMarkerWrites(p); err == nil {
			require.Len(t, p, len(writes)*markerBytes)
		}
		if _, errs, err := decodeEnrolled(p, 2); err == nil {
			require.Len(t, errs, 2)
		}
	})
}
