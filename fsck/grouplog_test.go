package fsck

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	consumerSnapshotFile = "../broker/group/testdata/snapshot-v3.hex"
	consumerRecordsFile  = "../broker/group/testdata/records-v3.hex"
)

func TestGoldenConsumerGroups(t *testing.T) {
	groups, err := decodeGroupState(dump(t, consumerSnapshotFile))
	require.NoError(t, err)
	require.Equal(t, 3, groups)
	records, err := decodeGroupEntry(dump(t, consumerRecordsFile))
	require.NoError(t, err)
	require.EqualValues(t, 3, records)
}
