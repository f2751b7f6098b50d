package cluster

import (
	"slices"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// fenceLeases is for how many leases after a fault the controllers may still fence a broker because of it.
	fenceLeases = 8
	// storeStall is how long a store fault can hold up a write after its end: a request's timeout and one backoff.
	storeStall = 15 * time.Second
)

// excuses adds what happens in the cluster to the run's faults, and requires a cause for each fence.
type excuses struct {
	*faultlog.Log
	r      *run
	index  uint64          // of the newest metadata that it has seen
	judged map[*node]int64 // the last fenced epoch of each broker
}

func (e *excuses) init(r *run) {
	e.r, e.Log, e.judged = r, workload.FaultLog(r.crowd), map[*node]int64{}
	e.Lost = func(machine string) bool {
		n := r.named(machine)
		return n != nil && (n.gone || n.doomed() && !n.m.Alive())
	}
}

// observe takes the metadata of a controller that is about to send something, so no other node knows more.
func (e *excuses) observe(s *metadata.State) {
	index, _ := s.Index()
	if index <= e.index {
		return
	}
	e.index = index
	var moving, draining, recovering []int32
	for _, m := range s.Moves() {
		moving = append(moving, m.From)
	}
	for _, b := range s.Draining() {
		draining = append(draining, b.ID)
	}
	for _, w := range s.WALs() {
		if w.State == metadatapb.WalState_WAL_STATE_RECOVERING {
			recovering = append(recovering, w.Broker)
		}
	}
	now := e.r.w.Now()
	e.Set(faultlog.Move, "move", e.machines(moving), now)
	e.Set(faultlog.Draining, "drain", e.machines(draining), now)
	e.Set(faultlog.Recovery, "WAL recovery", e.machines(recovering), now)
	var old []string
	if s.Level() < metadata.LevelRecovery { // from which every protocol is served
		old = []string{""}
	}
	e.Set(faultlog.OldLevel, "old feature level", old, now)
	for _, n := range e.r.nodes {
		if b, known := s.Broker(n.ID); known && n.epoch != 0 && b.Epoch == n.epoch && !b.Live && !b.Deregistered {
			e.fenced(n)
		}
	}
}

func (e *excuses) machines(brokers []int32) (names []string) {
	for _, n := range e.r.nodes {
		if slices.Contains(brokers, n.ID) {
			names = append(names, n.Name)
		}
	}
	return names
}

// fenced judges the end of the epoch that a node was last seen with, once.
func (e *excuses) fenced(n *node) {
	if n.up == nil || e.judged[n] == n.epoch {
		return
	}
	e.judged[n] = n.epoch
	last, explained := e.lostLease(n)
	if !explained {
		e.r.crowd.Fail("online:Fence", "%s lost epoch %d, and no fault of it or the controllers explains that within %d "+
			"leases; the last was %s", n.Name, n.epoch, fenceLeases, last)
	}
	e.Begin(faultlog.Fenced, "fence", n.Name, e.r.w.Now())
}

// rejoined is called when a broker has replaced its epoch, whether or not observe has seen the fence.
func (e *excuses) rejoined(n *node) {
	e.fenced(n)
	e.End(faultlog.Fenced, n.Name, e.r.w.Now())
}

// lostLease reports whether a recent fault can have kept a broker from renewing its lease, or from handing over a
// partition in time. It returns the last such fault, however old.
func (e *excuses) lostLease(n *node) (last faultlog.Fault, recent bool) {
	const (
		ofController = faultlog.Down | faultlog.Stopping | faultlog.Pause | faultlog.SlowDisk | faultlog.DiskError |
			faultlog.Link | faultlog.DNS | faultlog.Drift | faultlog.Tail
		ofBroker = ofController | faultlog.Store | faultlog.WallClock
	)
	controls := func(machine string) bool {
		x := e.r.named(machine)
		return x != nil && x.Controller
	}
	concerns := func(f faultlog.Fault) bool {
		if f.Peer != "" {
			return (controls(f.Machine) || f.Machine == n.Name) && (controls(f.Peer) || f.Peer == n.Name)
		}
		return f.Touches(n.Name) || f.Kind&ofController != 0 && controls(f.Machine)
	}
	since := e.r.w.Now().Add(-fenceLeases * e.r.set.Cluster.Lease)
	_, recent = e.Cause(n.Name, ofBroker, func(f faultlog.Fault) bool {
		stalled := n.ObjectWAL && f.Kind == faultlog.Store && f.Until >= since.Add(-storeStall)
		return (f.Until >= since || stalled) && concerns(f)
	})
	return e.Last(n.Name, ofBroker, concerns), recent
}

// calmSince returns when the last fault of the nodes or the store ended or will end. A crash counts as an instant,
// because its callers allow for the nodes that are down.
func (e *excuses) calmSince() (since host.Time) {
	const passing = faultlog.Pause | faultlog.SlowDisk | faultlog.Link | faultlog.DNS | faultlog.Store |
		faultlog.StoreLie | faultlog.Drift | faultlog.WallClock
	const instant = faultlog.Down | faultlog.DiskError
	for f := range e.Affecting("", passing|instant) {
		switch {
		case f.Kind&instant != 0:
			since = max(since, f.From)
		case e.r.named(f.Machine) != nil && (f.Peer == "" || e.r.named(f.Peer) != nil), f.Machine == "":
			since = max(since, f.Until)
		}
	}
	return since
}
