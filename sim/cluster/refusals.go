package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// workLiveFences counts the live brokers that were fenced within their leases.
	workLiveFences = "live brokers fenced after a refusal"
	coreRefusalGap = 3 * time.Second
	// refusalLeases is for how many leases a refusal can matter: its fence may be committed late.
	refusalLeases = 3
)

// drawRefusals makes live brokers look dead in half of the runs.
func drawRefusals(rng *rand.Rand, c *workload.ClusterSettings) {
	if rng.IntN(2) == 0 {
		return
	}
	c.HastyFences = rng.IntN(3) > 0
	for _, at := range steadily(rng, coreRefusalGap) {
		strike := workload.Strike{
			At: at - coreRefusalGap + coreEventGap*3/4, Kind: workload.StrikeRefuse, Partition: rng.Int32N(corePartitions),
			Grace: workload.Between(rng, coreLease/4, 2*coreLease), After: rng.IntN(4) == 0,
		}
		// The first node is a controller, and often the only one. It must not blame the brokers for its own cut.
		if !c.HastyFences && rng.IntN(2) == 0 {
			strike.Nodes = []string{c.Nodes[0].Name}
			strike.Grace = workload.Between(rng, coreLease/30, coreLease/2)
		}
		c.Strikes = append(c.Strikes, strike)
	}
}

// refuse leaves the node its clients and the store.
func (r *run) refuse(s *workload.Strike, n *node) {
	outbound := s.Grace
	if s.After {
		outbound = 0
	}
	for _, other := range r.nodes {
		if other == n {
			continue
		}
		n.m.RefuseDials(other.Name, s.Grace)
		if r.set.Cluster.HastyFences { // a hasty leader cannot tell whose firewall refuses, so both sides have one
			other.m.RefuseDials(n.Name, outbound)
		} else {
			n.m.RejectOwnDials(other.m, outbound)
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
	return n.ObjectWAL && refused && !slices.ContainsFunc(s.WALs(), isZonal)
}
