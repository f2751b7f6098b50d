package tunnel

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestARecycledBufferHasTheRequestedSize(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var pool bufferPool
		for _, size := range rapid.SliceOf(rapid.IntRange(0, 5000)).Draw(t, "sizes") {
			buf := pool.get(size)
			require.Len(t, buf, size)
			require.LessOrEqual(t, cap(buf), 4*size+1)
			pool.put(append(buf, 0)) // which may have grown to any capacity
		}
	})
}
