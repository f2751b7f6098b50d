package wal_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

func TestBirthTakesOverAFileThatEndsInsideABlock(t *testing.T) {
	b := newBench(t, sim.Config{})
	b.do(func(h host.Host, sc *host.Scope) error {
		vol, err := h.Disk().Volume(sc, "v")
		require.NoError(t, err)
		f, err := vol.Open(ringFile, host.Create)
		require.NoError(t, err)
		require.NoError(t, f.Resize(3*wal.BlockSize+100))
		require.NoError(t, f.Close())
		cfg, err := ringConfig(h)
		require.NoError(t, err)
		return wal.Format(sc, h, vol, ringFile, cfg, testIdentity)
	})
}
