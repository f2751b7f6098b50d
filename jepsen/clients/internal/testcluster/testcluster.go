package testcluster

import (
	"context"
	"os"
	"testing"

	"github.com/weirmq/weir/cmd/weir/localcluster"
)

// logTailBytes is how much of each node's log a failed test prints.
const logTailBytes = 12000

// Start starts every node of spec within ctx, and reports its progress to logf. When the test ends, the nodes are
// killed, and the ends of their logs are printed if it has failed.
func Start(
	ctx context.Context, t testing.TB, spec localcluster.Spec, logf func(string, ...any),
) *localcluster.Cluster {
	t.Helper()
	c, err := localcluster.New(spec, logf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		Kill(c)
		if !t.Failed() {
			return
		}
		for _, n := range c.Nodes() {
			log, _ := os.ReadFile(n.Log) // a node that never started has none
			t.Logf("node %d:\n%s", n.ID, log[max(0, len(log)-logTailBytes):])
		}
	})
	if err := c.StartAll(ctx); err != nil {
		t.Fatal(err)
	}
	return c
}

// Kill ends a cluster without draining its nodes, which would take longer.
func Kill(c *localcluster.Cluster) {
	for _, id := range c.Running() {
		_ = c.Kill(id) // it may have exited
	}
	c.Down()
}
