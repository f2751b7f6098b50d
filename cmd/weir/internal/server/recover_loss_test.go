package server

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
)

// hideObject deletes the file of the object that holds a text, and returns the function that puts it back.
func hideObject(t *testing.T, dir, text string) (putBack func()) {
	require.NoError(t, filepath.WalkDir(filepath.Join(dir, "store"), func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path)
		if !bytes.Contains(content, []byte(text)) {
			return nil
		}
		putBack = func() { require.NoError(t, os.WriteFile(path, content, 0o600)) }
		return os.Remove(path)
	}))
	require.NotNil(t, putBack)
	return putBack
}

func TestRecoverShowsAndAcceptsLostObjectsOfAStandaloneServer(t *testing.T) {
	dir := t.TempDir()
	h := clitest.Host(t, dir, filepath.Join(dir, "volumes"))
	serve := func(use func(*node.Node, clitest.CLI)) {
		cfg := node.Default(memoryMin)
		cfg.Listen, cfg.WALCapacity, cfg.MetaBytes = "127.0.0.1:0", clitest.RingBytes, clitest.RingBytes
		n, err := node.Start(h.Root(), h, cfg)
		require.NoError(t, err)
		defer func() { require.NoError(t, n.Stop(h.Root())) }()
		defer serveRecovery(h, n, dir)()
		use(n, newCLI(t, "-b", n.Advertised()))
	}
	for _, value := range []string{"first", "second", "third"} {
		serve(func(_ *node.Node, c clitest.CLI) { c.Write(value+"-value\n", "produce", "orders") })
	}
	operator := newCLI(t, "--data", dir, "--operator", "ann")

	putBack := hideObject(t, dir, "first-value")
	require.Regexp(t, `orders/0 +offsets 0-0 .* missing`, operator.Run("recover"))
	putBack()
	operator.Fails("recover --accept-loss orders", "no partition of that topic")

	hideObject(t, dir, "second-value")
	hideObject(t, dir, "third-value")
	require.Contains(t, operator.Run("recover"), "offsets 2-2 and a checkpoint")
	serve(func(n *node.Node, c clitest.CLI) {
		require.True(t, n.Health().Has(health.DataLoss))
		require.Contains(t, c.Run("topic describe orders"), "lost: offsets 1-2 and a checkpoint")
		require.Contains(t, operator.Run("recover --accept-loss *"), "accepted the data loss in orders/0: offsets 1-2")
		require.Eventually(t, func() bool { return !n.Health().Outage() }, time.Minute, 10*time.Millisecond)
		c.Write("fourth-value\n", "produce", "orders")
		require.Equal(t, "first-value\nfourth-value\n", c.Run("consume orders -e"))
		require.Contains(t, operator.Run("recover"), "no data loss")
	})

	hideObject(t, dir, "first-value")
	var accepted acceptedLosses
	require.NoError(t, json.Unmarshal([]byte(operator.Run("recover --json --accept-loss orders")), &accepted))
	require.NotEmpty(t, accepted.Objects)
	require.Equal(t, "orders", accepted.Objects[0].Topic)
}

func TestRecoverNamesTheLostWALOfAStoppedServer(t *testing.T) {
	for name, lose := range map[string]func(path string) error{
		"deleted":   os.Remove,
		"truncated": func(path string) error { return os.Truncate(path, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			h := clitest.Host(t, dir, filepath.Join(dir, "volumes"))
			cfg := node.Default(memoryMin)
			cfg.Listen = "127.0.0.1:0"
			cfg.WALCapacity, cfg.MetaBytes = clitest.RingBytes, clitest.RingBytes
			n, err := node.Start(h.Root(), h, cfg)
			require.NoError(t, err)
			var id string
			n.Metadata().Read(func(s *metadata.State) { id = s.WALs()[0].ID.String() })
			require.NoError(t, n.Stop(h.Root()))
			operator := newCLI(t, "--data", dir)
			require.Contains(t, operator.Run("recover"), "no known data loss")

			files, err := filepath.Glob(filepath.Join(dir, "wal", "*"+id))
			require.NoError(t, err)
			require.Len(t, files, 1)
			require.NoError(t, lose(files[0]))
			require.Contains(t, operator.Run("recover"), "--abandon-wal "+id)
			require.Contains(t, operator.Run("recover --json"), id)
			require.JSONEq(t, `{"wal": "`+id+`", "intact": 0, "offline": [], "damaged": []}`,
				operator.Run("recover --json --abandon-wal "+id))
			require.NotContains(t, operator.Run("recover"), "--abandon-wal")
		})
	}
}
