package cluster

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/workload"
)

// watchLeases holds every lease against the metadata of a controller that is about to send something: nobody can have
// heard of a fence yet that it has applied last. A broker that holds the lease of a fenced epoch is what the rules of
// leases are there against, whatever else would stop it. It also records the leaders of partitions.
func (r *run) watchLeases(call sim.Call) {
	if call.Op != sim.OpSend || r.closing {
		return
	}
	n := r.named(call.Machine)
	if n == nil || n.up == nil {
		return
	}
	// Brokers are asked too, because a controller already assigns partitions while its own node is not up yet.
	if !n.Controller {
		n.up.Metadata().Read(func(s *metadata.State) { r.faultLog.Observe(s, r.w.Now(), r.machineOf) })
		return
	}
	n.up.Controller().Read(func(s *metadata.State) {
		r.leasesNested(s)
		r.faultLog.Observe(s, r.w.Now(), r.machineOf)
	})
}

// watchEpoch notices a broker that has lost its lease, or has registered again in its process. It runs before each of
// the node's sends, so before any client can have logged in to the new broker.
func (r *run) watchEpoch(call sim.Call) {
	if call.Op != sim.OpSend || r.closing {
		return
	}
	n := r.named(call.Machine)
	if n == nil || !n.Broker || n.up == nil {
		return
	}
	epoch, leased := n.up.Lease()
	if n.epoch != 0 && n.epoch != epoch {
		r.counts.Fenced++
	}
	switch {
	case n.leased && !leased:
		r.faultLog.Begin(faultlog.Fenced, "lost lease", n.Name, r.w.Now())
	case !n.leased && leased:
		r.faultLog.End(faultlog.Fenced, n.Name, r.w.Now())
	}
	n.epoch, n.leased = epoch, leased
}

// toleratedDrift, in parts per million, is what the margin between a lease and its fence allows for.
const toleratedDrift = 1_000

// driftLeases is for how many leases a drifting clock can matter. At half speed a lease lasts twice as long, and a new
// leader waits for those that its predecessor has granted.
const driftLeases = 5

// clockDrifted reports whether the node's monotonic clock has just run too badly to measure a lease.
func (n *node) clockDrifted() bool {
	since := n.r.w.Now().Add(-driftLeases * n.r.set.Cluster.Lease)
	return n.m.ClockError(since).Drift > toleratedDrift
}

// leaseDrifted reports whether the node's lease promises nothing, because of its own clock or a controller's.
func (n *node) leaseDrifted() bool {
	return slices.ContainsFunc(n.r.nodes, func(other *node) bool {
		return (other == n || other.Controller) && other.clockDrifted()
	})
}

func (r *run) leasesNested(s *metadata.State) {
	for _, n := range r.nodes {
		if n.up == nil || !n.Broker {
			continue
		}
		epoch, held := n.up.Lease()
		if n.staleLease != nil && (!held || epoch != n.staleLease.epoch) {
			n.endStaleLease()
		}
		if !held || s.Live(n.ID, epoch) {
			continue
		}
		// Who ended its epoch itself owes nothing to anybody, and a controller may not have heard of the epoch yet.
		if b, known := s.Broker(n.ID); !known || b.Epoch < epoch || b.Deregistered {
			continue
		}
		mayBeEarly := n.fencedEarly == epoch || n.mayBeFencedEarly(s)
		readsFreely := n.servedEpoch() == epoch && n.up.Broker().PeekReadLease()
		switch {
		// A broker whose own clock has stood still can take a late grant for a fresh read lease.
		case mayBeEarly && !readsFreely && !n.clockDrifted():
			if n.fencedEarly != epoch {
				r.work.Add(workLiveFences, 1)
			}
			n.fencedEarly = epoch
		case n.leaseDrifted():
			n.beginStaleLease(epoch)
		default:
			r.crowd.Fail("online:LeaseNested", "epoch %d of %s is fenced but still holds its lease", epoch, n.Name)
			return
		}
	}
}

// staleLease is the lease of a fenced epoch, which a clock has prolonged.
type staleLease struct {
	epoch int64
	end   func()
}

func (n *node) beginStaleLease(epoch int64) {
	if n.staleLease != nil {
		return
	}
	n.staleLease = &staleLease{epoch: epoch, end: func() {}}
	if n.ObjectWAL { // it has no fence word, so only the lease guards its fetches
		n.staleLease.end = workload.BeginStaleLease(n.r.crowd)
	}
}

func (n *node) endStaleLease() {
	if n.staleLease != nil {
		n.staleLease.end()
		n.staleLease = nil
	}
}
