package fsck

import (
	"encoding/binary"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAnImportedBatchMayLackRecordsBeforeCompaction(t *testing.T) {
	text, err := os.ReadFile("../batch/testdata/imported.hex")
	require.NoError(t, err)
	data, err := hex.DecodeString(strings.TrimSpace(string(text)))
	require.NoError(t, err)
	e := &entry{base: 100, count: 3 + 1<<31 - 1, epoch: 7, stamp: 1000, data: data}
	batches, err := decodeEntry(e)
	require.NoError(t, err)
	require.Len(t, batches, 2)

	gap := data[len(data)-batchHead:]
	copy(gap[53:], "\xff\xff\xff\xff") // the base sequence of an ordinary batch
	binary.BigEndian.PutUint32(gap[17:], crc(gap[batchCovered:]))
	_, err = decodeEntry(e)
	require.ErrorContains(t, err, "with 0 records")
}
