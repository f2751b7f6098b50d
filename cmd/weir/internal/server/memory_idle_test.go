package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIdleMemoryIsReleasedOnceAfterEachBurst(t *testing.T) {
	var watch heapWatch
	sample := heapSample{live: 300 << 20, resident: 600 << 20}
	releases := func(seconds int, bytesPerSecond uint64) (n int) {
		for range seconds {
			sample.allocated += bytesPerSecond
			if watch.due(sample) {
				n++
			}
		}
		return n
	}
	require.Zero(t, releases(60, 10<<20), "it is busy")
	require.Equal(t, 1, releases(600, 10<<10))
	require.Zero(t, releases(1, 50<<20)+releases(600, 10<<10), "too little garbage for a collection of this heap")
	require.Equal(t, 1, releases(1, 50<<20)+releases(600, 10<<10))
}
