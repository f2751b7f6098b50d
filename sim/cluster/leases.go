package cluster

import (
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/sim"
)

// watchLeases holds every lease against the metadata of a controller that is about to send something: nobody can have
// heard of a fence yet that it has applied last. A broker that holds the lease of a fenced epoch is what the rules of
// leases are there against, whatever else would stop it. Clocks that run badly no lease promises to survive: those of a
// broker, and those of who led while it ran.
func (r *run) watchLeases(call sim.Call) {
	if call.Op != sim.OpSend || r.closing {
		return
	}
	n := r.named(call.Machine)
	if n == nil || !n.Controller || n.up == nil {
		return
	}
	now := r.w.Now()
	if leads, _ := n.up.Controller().Leads(); leads && n.drifted {
		r.misled = now
	}
	if r.misled == 0 || now.Sub(r.misled) > 2*r.set.Cluster.Lease {
		n.up.Controller().Read(r.leasesNested)
	}
}

func (r *run) leasesNested(s *metadata.State) {
	for _, n := range r.nodes {
		if n.up == nil || !n.Broker || n.drifted {
			continue
		}
		epoch, held := n.up.Lease()
		if !held || s.Live(n.ID, epoch) {
			continue
		}
		// Who ended its epoch itself owes nothing to anybody, and a controller may not have heard of the epoch yet.
		if b, known := s.Broker(n.ID); known && b.Epoch >= epoch && !b.Deregistered {
			r.crowd.Fail("online:LeaseNested", "epoch %d of %s is fenced but still holds its lease", epoch, n.Name)
			return
		}
	}
}
