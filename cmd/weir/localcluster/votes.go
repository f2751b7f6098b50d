package localcluster

import (
	"context"
	"fmt"
	"os"
	"time"
)

// hasRun reports whether a node has left anything in its data directory.
func hasRun(n *Node) bool {
	entries, _ := os.ReadDir(n.Data) // a directory that is missing has none
	return len(entries) > 0
}

// awaitVotes waits until every controller votes. A controller is ready earlier, and killing one of the first two voters
// then would take the quorum away until it returns.
func (c *Cluster) awaitVotes(ctx context.Context) error {
	for i, n := range c.nodes {
		p := c.processes[i]
		p.mu.Lock()
		exited := p.exited
		p.mu.Unlock()
		for n.Controller && !probe(ctx, n, "/readyz?voter") {
			select {
			case <-ctx.Done():
				return fmt.Errorf("node %d does not vote in the controller quorum: %w; see %s", n.ID, ctx.Err(), n.Log)
			case <-exited:
				return fmt.Errorf("node %d exited before it voted in the controller quorum: %s", n.ID, p.lastWords())
			case <-time.After(pollEvery):
			}
		}
	}
	return nil
}
