package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim/workload"
)

// drawForgetting makes half of the runs forget dead brokers so soon that some return afterwards.
func drawForgetting(rng *rand.Rand, c *workload.ClusterSettings) {
	if rng.IntN(2) == 0 {
		c.ForgetAfter = pick(rng, time.Millisecond, time.Second)
	}
}

// unforgotten names the brokers without a controller that are gone and that the metadata still lists.
func (r *run) unforgotten(s *metadata.State) (list []string) {
	if r.set.Cluster.ForgetAfter == 0 {
		return nil
	}
	for _, b := range s.Brokers() {
		if !slices.ContainsFunc(r.nodes, func(n *node) bool { return n.ID == b.ID && (n.Controller || !n.gone) }) && !b.Live {
			list = append(list, fmt.Sprintf("broker %d is not forgotten", b.ID))
		}
	}
	return list
}
