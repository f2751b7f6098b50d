package objectwal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/wal"
)

// The writer and the reader share the block count, so a round trip does not show that it follows the format.
func TestTheTrailerHasOneChecksumPerBlockAtBlockBoundaries(t *testing.T) {
	for _, c := range []struct{ end, blocks int }{
		{wal.BlockSize - 8, 1}, {wal.BlockSize, 1}, {wal.BlockSize + 8, 2}, {2 * wal.BlockSize, 2},
	} {
		object := sample(t, make([]byte, c.end-headerSize))
		require.Equal(t, c.end+wal.EntrySize+4*c.blocks, len(object), "entries end at %d", c.end)
		require.True(t, whole(object))
	}
}
