package localcluster

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/health"
)

// upgradeIfNeeded raises the feature level of a cluster whose directory an older release has left, because its nodes
// would otherwise never become ready. It returns when ctx ends.
func (c *Cluster) upgradeIfNeeded(ctx context.Context) {
	i := slices.IndexFunc(c.nodes, func(n *Node) bool { return n.Controller })
	if i < 0 {
		return
	}
	for {
		_, body := get(ctx, c.nodes[i], "/readyz")
		if strings.Contains(body, string(health.FeatureLevelLow)) {
			command := exec.CommandContext(ctx, c.fleet.spec.Binary, "cluster", "upgrade", "--cluster", c.nodes[i].Cluster)
			output, _ := command.CombinedOutput() // the output says how it ended
			c.say("%s", strings.TrimSpace(string(output)))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pollMax):
		}
	}
}
