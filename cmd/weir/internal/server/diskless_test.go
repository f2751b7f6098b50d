package server

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestFsckOfADisklessServerNeedsNoDirectory(t *testing.T) {
	amongStoreFiles(t)
	h, _ := loggingHost(t)
	store, err := openDirectory(h.Root(), h, "store")
	require.NoError(t, err)
	cfg := node.Default(256 << 20)
	cfg.Listen, cfg.MetaBytes = "127.0.0.1:0", clitest.RingBytes
	cfg.Store, cfg.ObjectWAL, cfg.Diskless = store, true, true
	n, err := node.Start(h.Root(), h, cfg)
	require.NoError(t, err)
	require.NoError(t, n.Leave(h.Root(), time.Minute))

	t.Setenv("TMPDIR", "missing")
	out, err := runWeir("fsck", "--diskless", "--objstore-config", "dir.yaml")
	require.NoError(t, err, out)
	require.Contains(t, out, "clean")
	entries, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Len(t, entries, len(storeFiles)+1, "only the store was created")
}
