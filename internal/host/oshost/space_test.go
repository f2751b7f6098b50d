package oshost

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoReplyOfStatfsMakesASizeNegative(t *testing.T) {
	for _, c := range []struct {
		blocks          uint64
		blockSize, want int64
	}{
		{10, 4096, 40960},
		{10, 0, 0},
		{10, -1, 0},
		{math.MaxUint64, 4096, 1 << 60},
		{1 << 51, 4096, 1 << 60},
		{2, math.MaxInt64, 0},
	} {
		require.Equal(t, c.want, blockBytes(c.blocks, c.blockSize), "%+v", c)
	}
}
