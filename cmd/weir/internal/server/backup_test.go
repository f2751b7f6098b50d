package server

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestBackupAndRestoreThroughTheCommands(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, target, restored := filepath.Join(dir, "bucket"), filepath.Join(dir, "backups"), filepath.Join(dir, "new")
	h := clitest.Host(t, t.TempDir(), t.TempDir())
	bucket, err := Clouds{}.openFile(h, directoryStore(store), true)
	require.NoError(t, err)
	n := clitest.StartNode(t, func(cfg *node.Config) { cfg.Store = bucket })
	c := newCLI(t, "-b", n.Advertised())
	c.Write("a\nb\n", "produce", "orders")

	source := " --objstore-config file://" + store
	c.Fails("backup "+target+" --data "+t.TempDir(), "has no object store")
	c.Fails("backup "+store+source, "back up to another place")
	c.Fails("backup "+filepath.Join(dir, "typo.yaml")+source, "typo.yaml")
	require.Contains(t, c.Run("backup "+target+source), "to restore it: weir restore --from "+target)
	require.Regexp(t, `"copiedBytes": ?0`, c.Run("backup --json "+target+source))

	local := newCLI(t)
	restore := "restore --metadata-size 64MiB --from " + target + " --data "
	local.Fails(restore+t.TempDir()+source, "has run on")
	require.Contains(t, local.Run(restore+restored), "1 topic, 1 partition")
	local.Run("fsck --data " + restored)
}
