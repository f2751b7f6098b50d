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
			require.LessOrEqual(t, cap(buf), max(1, 2*size))
			pool.put(append(buf, make([]byte, size%2)...)) // which may have grown to any capacity
		}
	})
}

func TestOnlyFullObjectsGetFineSizeClasses(t *testing.T) {
	const kib, mib = 1 << 10, 1 << 20
	capacityOfClass := map[int]int{}
	for _, tc := range []struct {
		name           string
		size, capacity int
	}{
		{"empty", 0, 1},
		{"just over a power of two", 512*kib + 1, mib},
		{"a power of two", mib, mib},
		{"half full", 2*mib + 1, 4 * mib},
		{"exactly full", 4 * mib, 4 * mib},
		{"just over full", 4*mib + 1, 4*mib + 512*kib},
		{"full with a large last segment", 5*mib - 1, 5 * mib},
		{"twice full", 8 * mib, 8 * mib},
		{"just over twice full", 8*mib + 1, 9 * mib},
	} {
		capacity, class := sizeClass(tc.size)
		require.Equal(t, tc.capacity, capacity, tc.name)
		_, returnedTo := sizeClass(capacity)
		require.Equal(t, class, returnedTo, tc.name)
		if other, shared := capacityOfClass[class]; shared {
			require.Equal(t, other, capacity, "%s: one pool holds two capacities", tc.name)
		}
		capacityOfClass[class] = capacity
	}
}
