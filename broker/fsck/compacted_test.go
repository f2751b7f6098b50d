package fsck

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheGoldenCompactedObjectDecodes(t *testing.T) {
	o := parseObject(dump(t, "../../wal/stream/testdata/object-compacted.hex"))
	require.NoError(t, o.err)
	require.Len(t, o.blocks, 1)
	b := &o.blocks[0]
	require.NoError(t, b.err)
	require.Equal(t, []int64{10, 12, 1 << 40, 1<<40 + 2}, []int64{b.first, b.entries[0].base, b.entries[1].base, b.end})
}
