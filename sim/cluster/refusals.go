package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// workLiveFences counts the live brokers that were fenced within their leases.
	workLiveFences = "live brokers fenced after a refusal"
	coreRefusalGap = 3 * time.Second
	// refusalLeases is for how many leases a refusal can matter: the leader remembers it for one, and its fence may be
	// late.
	refusalLeases = 3
)

// drawRefusals makes live brokers look dead in half of the runs. The first refusal comes before any kill, because the
// controller leader seldom fences the same broker early twice.
func drawRefusals(rng *rand.Rand, c *workload.ClusterSettings) {
	if rng.IntN(2) == 0 {
		return
	}
	for _, at := range steadily(rng, coreRefusalGap) {
		c.Strikes = append(c.Strikes, workload.Strike{
			At: at - coreRefusalGap + coreEventGap*3/4, Kind: workload.StrikeRefuse, Partition: rng.Int32N(corePartitions),
			Grace: workload.Between(rng, coreLease/4, 2*coreLease), After: rng.IntN(4) == 0,
		})
	}
}

// refuse leaves the node its clients and the store.
func (r *run) refuse(s *workload.Strike, n *node) {
	outbound := s.Grace
	if s.After {
		outbound = 0
	}
	for _, other := range r.nodes {
		if other != n {
			n.m.RefuseDials(other.Name, s.Grace)
			other.m.RefuseDials(n.Name, outbound)
		}
	}
}

// mayBeFencedEarly reports whether the controllers owe a broker only its read lease (rule 120).
func (n *node) mayBeFencedEarly(s *metadata.State) bool {
	refusedAt := n.m.RefusedAt()
	refused := refusedAt != 0 && n.r.w.Now().Sub(refusedAt) < refusalLeases*n.r.set.Cluster.Lease
	isZonal := func(w metadata.WAL) bool {
		recovering := w.State == metadatapb.WalState_WAL_STATE_RECOVERING
		return w.Broker == n.ID && recovering && len(s.ZonalList(w.ID).Stores) > 0
	}
	return n.ObjectWAL && refused && s.Level() >= metadata.LevelBoundedWork && !slices.ContainsFunc(s.WALs(), isZonal)
}
