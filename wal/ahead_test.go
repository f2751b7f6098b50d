package wal_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

func TestTheFirstLapIsZeroedOnlyForSmallFramesOrOverLeftovers(t *testing.T) {
	const leftover = "not zero"
	for name, tc := range map[string]struct {
		records, size int
		least, most   uint64 // bytes zeroed
	}{
		"small frames": {50, 100, ringBytes - slabBytes, ringBytes}, // Open has searched the first slab
		"large frames": {7, slabBytes - wal.BlockSize - 500, 0, ringBytes * 5 / 8},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, sim.Config{})
			b.kill()
			img := b.image()
			copy(img[ringBytes-2*wal.BlockSize:], leftover)
			b.put(img)
			b.do(func(h host.Host, sc *host.Scope) error {
				l, _, err := open(h, sc, nil)
				require.NoError(t, err)
				_, err = fill(h, sc, l, 0, tc.records, tc.size)
				require.NoError(t, err)
				require.NoError(t, h.Sleep(sc, time.Second))
				stats := l.Stats()
				require.EqualValues(t, ringBytes, stats.Searched)
				require.GreaterOrEqual(t, stats.Zeroed, tc.least)
				require.LessOrEqual(t, stats.Zeroed, tc.most)
				return l.Close(sc)
			})
			require.False(t, bytes.Contains(b.image(), []byte(leftover)))
		})
	}
}
