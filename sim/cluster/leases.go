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
	if n == nil || !n.Controller {
		return
	}
	now := r.w.Now()
	if n.up == nil { // its controller may lead already, but cannot be asked until the whole node has started
		if n.drifted() {
			r.misled = now
		}
		return
	}
	if leads, _ := n.up.Controller().Leads(); leads && n.drifted() {
		r.misled = now
	}
	n.up.Controller().Read(r.leasesNested)
	n.up.Controller().Read(r.excuses.observe)
}

// watchEpoch notices a broker that has registered again in its process. It runs before each of the node's sends, so
// before any client can have logged in to the new broker.
func (r *run) watchEpoch(call sim.Call) {
	if call.Op != sim.OpSend || r.closing {
		return
	}
	n := r.named(call.Machine)
	if n == nil || !n.Broker || n.up == nil {
		return
	}
	epoch, _ := n.up.Lease()
	if n.epoch != 0 && n.epoch != epoch {
		r.counts.Fenced++
		r.excuses.rejoined(n)
		r.crowd.Rejoined(n.Name)
	}
	n.epoch = epoch
}

// toleratedDrift, in parts per million, is what the margin between a lease and its fence allows for.
const toleratedDrift = 1_000

// drifted reports whether the node's monotonic clock has run badly during a lease that may still be held. At half
// speed, one lasts twice as long.
func (n *node) drifted() bool {
	return n.m.ClockError(n.r.w.Now().Add(-3*n.r.set.Cluster.Lease)).Drift > toleratedDrift
}

func (r *run) leasesNested(s *metadata.State) {
	for _, n := range r.nodes {
		if n.up == nil || !n.Broker {
			continue
		}
		epoch, held := n.up.Lease()
		if !held || s.Live(n.ID, epoch) {
			continue
		}
		// Who ended its epoch itself owes nothing to anybody, and a controller may not have heard of the epoch yet.
		if b, known := s.Broker(n.ID); !known || b.Epoch < epoch || b.Deregistered {
			continue
		}
		misled := r.misled > 0 && r.w.Now().Sub(r.misled) <= 2*r.set.Cluster.Lease
		switch {
		case !misled && !n.drifted():
			r.crowd.Fail("online:LeaseNested", "epoch %d of %s is fenced but still holds its lease", epoch, n.Name)
			return
		case n.ObjectWAL: // it has no fence word, so only the lease guards its reads
			r.crowd.OldMarks()
		}
	}
}
