package fsck

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	consumerSnapshotFile = "../internal/groupcoord/group/testdata/snapshot-v3.hex"
	consumerRecordsFile  = "../internal/groupcoord/group/testdata/records-v3.hex"

	transactionalSnapshotFile = "../internal/groupcoord/group/testdata/snapshot-v4.hex"
	transactionalRecordsFile  = "../internal/groupcoord/group/testdata/records-v4.hex"
)

func TestGoldenConsumerGroups(t *testing.T) {
	groups, err := decodeGroupState(dump(t, consumerSnapshotFile))
	require.NoError(t, err)
	require.Equal(t, 3, groups)
	records, err := decodeGroupEntry(dump(t, consumerRecordsFile))
	require.NoError(t, err)
	require.EqualValues(t, 3, records)
}

func TestGoldenStreamsGroups(t *testing.T) {
	groups, err := decodeGroupState(dump(t, "../internal/groupcoord/group/testdata/snapshot-v5.hex"))
	require.NoError(t, err)
	require.Equal(t, 1, groups)
	records, err := decodeGroupEntry(dump(t, "../internal/groupcoord/group/testdata/records-v5.hex"))
	require.NoError(t, err)
	require.EqualValues(t, 4, records)
}

func TestGoldenTransactionalOffsetsAndShareGroups(t *testing.T) {
	groups, err := decodeGroupState(dump(t, transactionalSnapshotFile))
	require.NoError(t, err)
	require.Equal(t, 5, groups)
	records, err := decodeGroupEntry(dump(t, transactionalRecordsFile))
	require.NoError(t, err)
	require.EqualValues(t, 6, records)
}

func TestGoldenAssignmentEpochs(t *testing.T) {
	groups, err := decodeGroupState(dump(t, "../internal/groupcoord/group/testdata/snapshot-epochs.hex"))
	require.NoError(t, err)
	require.Equal(t, 1, groups)
	records, err := decodeGroupEntry(dump(t, "../internal/groupcoord/group/testdata/records-epochs.hex"))
	require.NoError(t, err)
	require.EqualValues(t, 1, records)
}
