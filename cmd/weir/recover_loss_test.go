package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/observe/health"
	"github.com/weirmq/weir/node"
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
	h := fixtureHost(t, dir, filepath.Join(dir, "volumes"))
	serve := func(use func(*node.Node, cli)) {
		cfg := node.Default(memoryMin)
		cfg.Listen, cfg.WALCapacity, cfg.MetaBytes = "127.0.0.1:0", fixtureRingBytes, fixtureRingBytes
		n, err := node.Start(h.Root(), h, cfg)
		require.NoError(t, err)
		defer func() { require.NoError(t, n.Stop(h.Root())) }()
		defer serveRecovery(h, n, dir)()
		use(n, cli{t, []string{"-b", n.Advertised()}})
	}
	for _, value := range []string{"first", "second", "third"} {
		serve(func(_ *node.Node, c cli) { c.write(value+"-value\n", "produce", "orders") })
	}
	operator := cli{t, []string{"--data", dir, "--operator", "ann"}}

	putBack := hideObject(t, dir, "first-value")
	require.Regexp(t, `orders/0 +offsets 0-0 .* missing`, operator.run("recover"))
	putBack()
	operator.fails("recover --accept-loss orders", "no partition of that topic")

	hideObject(t, dir, "second-value")
	hideObject(t, dir, "third-value")
	require.Contains(t, operator.run("recover"), "offsets 2-2 and a checkpoint")
	serve(func(n *node.Node, c cli) {
		require.True(t, n.Health().Has(health.DataLoss))
		require.Contains(t, c.run("topic describe orders"), "lost: offsets 1-2 and a checkpoint")
		require.Contains(t, operator.run("recover --accept-loss *"), "accepted the data loss in orders/0: offsets 1-2")
		require.Eventually(t, func() bool { return !n.Health().Outage() }, time.Minute, 10*time.Millisecond)
		c.write("fourth-value\n", "produce", "orders")
		require.Equal(t, "first-value\nfourth-value\n", c.run("consume orders -e"))
		require.Contains(t, operator.run("recover"), "no data loss")
	})
}
