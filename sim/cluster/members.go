package cluster

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/workload"
)

// drawMembers draws a node that comes while clients are at work, and a controller that an operator takes away.
func drawMembers(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	controllers := len(names(c, func(n *workload.ClusterNode) bool { return n.Controller }))
	brokers := len(names(c, func(n *workload.ClusterNode) bool { return n.Broker }))
	spare := func(n *workload.ClusterNode) bool { return !n.Broker || brokers > 2 }
	if i := rng.IntN(len(c.Nodes)); i > 0 && spare(&c.Nodes[i]) && rng.IntN(2) == 0 { // the first founds the cluster
		c.Nodes[i].Late = 1 + time.Duration(rng.Int64N(int64(s.Duration)/2))
	}
	if i := rng.IntN(controllers); controllers > 2 && spare(&c.Nodes[i]) && rng.IntN(2) == 0 {
		c.Strikes = append(c.Strikes, workload.Strike{At: time.Duration(rng.Int64N(int64(s.Duration))),
			Kind: workload.StrikeRemove, Nodes: []string{c.Nodes[i].Name}})
	}
}

// expelAgain is how long an operator waits before the next attempt.
const expelAgain = host.Time(time.Second)

// expel has the controller of a node that is gone taken out of the quorum.
func (n *node) expel() {
	n.r.expel(n.member)
	n.member = 0
}

// expel has a member taken out of the quorum; 0 is none.
func (r *run) expel(id uint64) {
	if id != 0 {
		r.outgoing = append(r.outgoing, id)
		r.goOnExpelling(id)
	}
}

// goOnExpelling repeats it until the member is not listed any more, as an operator does.
func (r *run) goOnExpelling(id uint64) {
	if r.closing {
		return
	}
	for _, name := range r.leading() {
		leader := r.named(name)
		up := leader.up
		if !slices.ContainsFunc(up.Controller().Members(), func(m api.Member) bool { return m.ID == id }) {
			r.outgoing = slices.DeleteFunc(r.outgoing, func(x uint64) bool { return x == id })
			r.counts.Removed++
			return
		}
		leader.m.Host().Go(nil, "operator.remove", func(sc *host.Scope) { _ = up.Controller().Leave(sc, id) })
	}
	r.w.After(expelAgain, func() { r.goOnExpelling(id) })
}

// drawBlanks draws a machine that dies and comes back with its name and without its own disks, as another one does that
// a fleet puts in its place. WALs lie on volumes that outlive machines. The controllers have to go on without it.
func drawBlanks(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	n := &c.Nodes[rng.IntN(len(c.Nodes))]
	controllers := len(names(c, func(n *workload.ClusterNode) bool { return n.Controller }))
	if rng.IntN(3) > 0 || n.Controller && controllers < 3 {
		return
	}
	c.Strikes = append(c.Strikes, workload.Strike{At: time.Duration(rng.Int64N(int64(s.Duration))),
		Kind: workload.StrikeBlank, Nodes: []string{n.Name}, Back: 1 + workload.Between(rng, 10*time.Millisecond, 3*c.Lease)})
}

const (
	wipedFormWait = 200 * time.Millisecond // the FormWait of a wiped founder
	// wipedAlone outlasts its search for controllers, one round of which takes a second if they are silent.
	wipedAlone = 1500 * time.Millisecond
)

// drawWipedFounder draws the loss of the founder's disks while every controller is down. It comes back first, with its
// old flags.
func drawWipedFounder(rng *rand.Rand, s *workload.Settings) {
	controllers := names(s.Cluster, func(n *workload.ClusterNode) bool { return n.Controller })
	if rng.IntN(2) > 0 || len(controllers) < 3 || !remembersFounder(s) {
		return
	}
	s.Cluster.Strikes = append(s.Cluster.Strikes, workload.Strike{
		At: time.Duration(rng.Int64N(int64(s.Duration))), Kind: workload.StrikeBlank, Nodes: controllers[:1],
		Back: time.Millisecond, Grace: workload.Between(rng, wipedAlone, 2*wipedAlone),
	})
}

// remembersFounder reports whether a listing of the bucket shows the founder's address from its first start on. A stale
// listing may omit a young cluster.
func remembersFounder(s *workload.Settings) bool {
	return !slices.ContainsFunc(s.Rates, func(f workload.FaultRate) bool { return f.Kind == fault.StaleList })
}

// wipeAgain is how long the wipe of a founder is postponed at a time.
const wipeAgain = host.Time(200 * time.Millisecond)

// postponesWipe waits until the quorum can spare the founder: in a short run the others have often just begun to join.
func (r *run) postponesWipe(s *workload.Strike, n *node) bool {
	if n.up != nil && r.spares(n) {
		return false
	}
	r.w.After(wipeAgain, func() {
		if !r.calm && !r.closing && !n.lost() {
			r.strike(s, n)
		}
	})
	return true
}

// killControllers kills every running controller that has no other fate planned, for a time.
func (r *run) killControllers(back time.Duration) {
	for _, n := range r.nodes {
		if n.Controller && n.m.Alive() && !n.planned && !n.lost() {
			n.planned, n.back = true, back
			n.m.KillWith(sim.Seeded)
		}
	}
}

// checkCluster fails the run if a node has started as a member of another cluster than the first.
func (n *node) checkCluster() {
	id := n.up.ClusterID()
	n.r.clusterID = cmp.Or(n.r.clusterID, id)
	if id != n.r.clusterID {
		n.r.crowd.Fail("online:OneCluster", "%s formed or joined cluster %s beside %s", n.Name, id, n.r.clusterID)
	}
}
