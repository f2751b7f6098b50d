package node_test

import (
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host/oshost"
)

// The server subtracts mapped memory from its heap limit, so a second slab pool would starve a converted node.
func TestConversionMapsOneSlabPool(t *testing.T) {
	dir := t.TempDir()
	cfg := node.Default(1 << 30)
	cfg.Listen, cfg.SlabBytes, cfg.WALCapacity, cfg.MetaBytes = "127.0.0.1:0", 1<<20, 8<<20, 8<<20
	mapped := func() float64 {
		h, err := oshost.New(oshost.Config{Data: dir, Volumes: filepath.Join(dir, "volumes"), Log: slog.DiscardHandler})
		require.NoError(t, err)
		defer func() { h.Close(nil); h.Wait() }()
		n, err := node.Start(h.Root(), h, cfg)
		require.NoError(t, err)
		c := &client{h: h, sc: h.Root(), to: n.Advertised()}
		if cfg.ClusterListen == "" {
			require.NoError(t, produceAcked(c))
		}
		c.close()
		require.NoError(t, n.Stop(h.Root()))
		return float64(h.MappedBytes())
	}
	standalone := mapped()
	cfg.ClusterListen = freeAddr(t)
	require.InEpsilon(t, standalone, mapped(), 0.2)
}
