package cluster

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/workload"
)

// What befalls all nodes of a role at the same time: nobody is left to stand in.

// drawExodus draws a notice to all brokers at once, as when a cloud wants all its spare machines back. Others come in
// their place after a while.
func drawExodus(rng *rand.Rand, s *workload.Settings) {
	if rng.IntN(8) > 0 {
		return
	}
	c := s.Cluster
	c.Strikes = append(c.Strikes, workload.Strike{At: time.Duration(rng.Int64N(int64(s.Duration))),
		Kind: workload.StrikeNotice, Nodes: names(c, func(n *workload.ClusterNode) bool { return n.Broker }),
		Grace: workload.Between(rng, 100*time.Millisecond, 20*time.Second),
		Back:  1 + workload.Between(rng, 10*time.Millisecond, 3*c.Lease)})
}

// drawSides draws a cut between all nodes of two roles: brokers and controllers, brokers among each other, brokers and
// the store, controllers among each other.
func drawSides(rng *rand.Rand, s *workload.Settings) {
	if rng.IntN(4) > 0 {
		return
	}
	brokers := names(s.Cluster, func(n *workload.ClusterNode) bool { return n.Broker })
	controllers := names(s.Cluster, func(n *workload.ClusterNode) bool { return n.Controller })
	from, to := brokers, pick(rng, controllers, brokers, []string{workload.StoreSide})
	if rng.IntN(4) == 0 {
		from, to = controllers, controllers
	}
	at, lasts := host.Time(rng.Int64N(int64(s.Duration))), workload.Between(rng, 100*time.Millisecond, 3*s.Cluster.Lease)
	for i, a := range from {
		for j, b := range to {
			if a == b || slices.Contains(from, b) && slices.Contains(to, a) && i > j {
				continue // it is cut both ways already
			}
			s.Nemesis = append(s.Nemesis, fault.Step{At: at, Nth: 1, Kind: fault.Partition, Target: a + ">" + b, For: lasts})
		}
	}
	slices.SortStableFunc(s.Nemesis, func(a, b fault.Step) int { return cmp.Compare(a.At, b.At) })
}
