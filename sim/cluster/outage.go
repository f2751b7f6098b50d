package cluster

import (
	"math/rand/v2"
	"slices"

	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/sim/workload"
)

// drawOutage draws a long outage of the store or the quorum. The store's is more frequent where it stalls WALs.
func drawOutage(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	oneIn := 60
	if slices.ContainsFunc(c.Nodes, func(n workload.ClusterNode) bool { return n.ObjectWAL }) {
		oneIn = 3
	}
	s.DrawOutage(rng, oneIn)
	if s.Outage.Length > 0 {
		s.Disk.Sync.Tail, s.Disk.Sync.Worst = 0, 0 // a slow sync can cost a broker its epoch
	}
	if s.Outage.Length == 0 && len(names(c, func(n *workload.ClusterNode) bool { return n.Controller })) >= 3 {
		s.DrawOutage(rng, 12)
		s.Outage.Quorum = s.Outage.Length > 0
	}
	if s.Outage.Length > 0 {
		c.Frozen = nil // the outage is to be the only fault after healing
	}
}

// steady reports whether the node serves, and neither a fault nor an operator is about to end it.
func (n *node) steady() bool {
	return n.up != nil && n.stopping != n.up && !n.supervisor.DiskFailed() && !n.doomed()
}

// OutageSettled implements workload.OutageChecker: a broker that holds its lease in an outage of the store keeps its
// epoch. In one of the quorum no broker holds a lease, and a fence from before it may commit at its end.
func (r *run) OutageSettled() func() error {
	epochs := map[*node]int64{}
	for _, n := range r.nodes {
		if n.steady() && !r.set.Outage.Quorum && r.set.Disk.Sync.Tail == 0 {
			if epoch, held := n.up.Lease(); held {
				epochs[n] = epoch
			}
		}
	}
	return func() error {
		for _, n := range r.nodes {
			before, checked := epochs[n]
			if !checked || !n.steady() {
				continue
			}
			if epoch, _ := n.up.Lease(); epoch != before || n.rejoining() {
				return r.explained(workload.Blame(workload.OracleOutage,
					"%s lost epoch %d in an outage of the store that all brokers shared", n.Name, before))
			}
		}
		return nil
	}
}

// rejoining reports whether the broker of a node that is up has ended and has no successor yet.
func (n *node) rejoining() bool { return n.Broker && n.up.Broker().Log().Err() != nil }

// CheckOutage implements workload.OutageChecker: every node is live, and the cause is named by the leader, which always
// uses the store, or by every controller that has lost its peers.
func (r *run) CheckOutage() error {
	leaders := r.leading()
	cause, _ := r.set.Node.WALStore.OutageCause()
	for _, n := range r.nodes {
		if !n.steady() {
			continue
		}
		report := n.up.Health()
		named := !slices.Contains(leaders, n.Name) || report.Has(cause)
		if r.set.Outage.Quorum { // a leader is left if the others were removed
			named = !n.Controller || len(leaders) > 0 || report.Has(health.NoQuorum)
		}
		if !report.Live || !named {
			return r.explained(workload.Blame(workload.OracleOutage, "in a long outage %s reports %+v", n.Name, report))
		}
	}
	return nil
}
