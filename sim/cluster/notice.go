package cluster

import (
	"math/rand/v2"
	"time"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/sim/workload"
)

// leaveTakes is enough for a broker to hand over what it has, where nothing goes wrong.
const leaveTakes = 10 * time.Second

// drawNotice draws a broker of a world without faults that is told in time that its machine goes, and comes back.
func drawNotice(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	brokers := names(c, func(n *workload.ClusterNode) bool { return n.Broker })
	if len(brokers) < 2 || len(s.Nemesis) > 0 || len(s.Rates) > 0 {
		return
	}
	c.Strikes = append(c.Strikes, workload.Strike{At: time.Duration(rng.Int64N(int64(s.Duration))),
		Kind: workload.StrikeNotice, Nodes: []string{pick(rng, brokers...)}, Grace: 2 * leaveTakes,
		Back: 1 + workload.Between(rng, 10*time.Millisecond, c.Lease)})
}

// fair returns what tells, later, whether a broker that is to leave now had all that it needs for it: time, all other
// nodes at work from now on, one of them to go to, and no fault.
func (n *node) fair(takes time.Duration) func() bool {
	r, since := n.r, n.r.w.Now()
	well := func() bool {
		targets := 0
		for _, x := range r.nodes {
			switch {
			case x == n || x.gone:
			case x.up == nil || x.leaving || x.ended:
				return false
			case x.Broker:
				targets++
			}
		}
		return targets > 0 && r.excuses.calmSince() < since
	}
	began := n.Broker && takes >= leaveTakes && well()
	return func() bool { return began && well() }
}

// leavesNothing wants that nobody has to recover the WAL of a broker that has left.
func (n *node) leavesNothing() {
	n.r.counts.Left++
	n.r.newest(func(s *metadata.State) {
		for _, w := range s.WALs() {
			if w.Broker == n.ID && w.Held && w.Holder == n.ID && w.State == metadatapb.WalState_WAL_STATE_OPEN {
				n.r.crowd.Fail("online:Notice", "%s had time to drain, but WAL %s still needs recovery", n.Name, w.ID)
				return
			}
		}
	})
}
