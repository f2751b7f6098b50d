package node

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/wal/objectwal"
)

func TestTheBoundOnLostRecordsIsSmallOrAbsent(t *testing.T) {
	require.EqualValues(t, 7+1<<43, pastRecords(7, uint64(Default(1<<30).WALCapacity)))
	require.EqualValues(t, 1<<47, pastRecords(0, objectwal.Capacity))
	require.EqualValues(t, math.MaxInt64, pastRecords(7, 0), "the capacity is unknown")
	require.EqualValues(t, math.MaxInt64, pastRecords(1<<62, 1<<50), "it would overflow")
}
