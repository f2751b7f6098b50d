package cluster

import (
	"slices"
	"time"

	"github.com/weirmq/weir/broker/fsck"
	real "github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/workload"
)

// Damage of the only copy of something is beyond the promise. In a cluster it is that of a WAL whose broker is dead:
// whoever reads it, the broker when it is back or another that recovers it, must say which offsets are lost and serve
// everything else. Then the run ends otherwise: everything that can be read is read, and what cannot must be what fsck
// finds damaged.

const (
	rotTries = 100 // times that a strike looks for something to spoil
	rotEvery = host.Time(20 * time.Millisecond)
)

// rot kills a broker once its WAL holds what no object does, and spoils a frame of that or removes the WAL's end.
func (r *run) rot(s *workload.Strike, n *node, tries int) {
	if !r.isStormy() || r.closing || n.up == nil || n.lost() {
		return
	}
	w, ok := r.walOf(n)
	if ok && n.up.Broker().Engine().Stats().PendingBytes > 0 && r.spoil(s, n, w) {
		return
	}
	if tries > 1 {
		r.w.After(rotEvery, func() { r.rot(s, n, tries-1) })
	}
}

// spoil reports whether it found something to damage and killed the broker. Each kind of damage leaves evidence that
// any recoverer can read: metadata for an object WAL, the hint for a ring's end, and otherwise a later frame.
func (r *run) spoil(s *workload.Strike, n *node, w metadata.WAL) bool {
	frames := r.ledger.Owes(r.look, w.ID)
	if w.OfObjects() {
		frames = slices.DeleteFunc(frames, func(at uint64) bool { return at >= w.Durable })
	}
	if len(frames) == 0 {
		return false
	}
	n.planned, n.back = true, s.Back
	r.newest(func(state *metadata.State) { workload.NoteDamagedWAL(r.crowd, state, w.ID) })
	switch {
	case w.OfObjects():
		n.m.KillWith(sim.Seeded)
		r.crowd.LoseObjectTail(w.ID, frames[len(frames)-1])
	case s.Pick%3 == 0 && slices.Contains(r.volume(w.Volume).Files(), walFile(w.ID)+".durable"):
		from, _ := r.ledger.NewestOwed(r.look, w.ID)
		r.crowd.KillAndLoseRingTail(n.m, r.volume(w.Volume), walFile(w.ID), from, s.Pick)
	default:
		n.m.KillWith(sim.Seeded)
		if !r.crowd.Spoil(r.ledger.Owes(r.look, w.ID), r.volume(w.Volume), walFile(w.ID), s.Pick) {
			return true
		}
	}
	r.counts.Spoilt++
	return true
}

// acceptLosses is the operator who gives up whatever is reported as lost, until no WAL waits for that. It returns the
// partitions, and never nil.
func (r *run) acceptLosses() ([]check.Partition, error) {
	if err := awaitStarts(r); err != nil {
		return nil, err
	}
	lost := []check.Partition{}
	asker := r.best()
	operator := real.Operator{Meta: asker.Metadata()}
	done := false
	var refusal error
	h := r.of(asker).m.Host()
	h.Go(nil, "operator", func(sc *host.Scope) {
		for !done && h.Sleep(sc, rotEvery.Sub(0)) == nil {
			holes, waiting := operator.Look()
			done = len(holes)+len(waiting) == 0
			for _, hole := range holes {
				_, refusal = operator.Accept(sc, hole.Topic, hole.Partition, "simulator")
				if p := (check.Partition{Topic: hole.Topic, Index: hole.Partition}); !slices.Contains(lost, p) {
					lost = append(lost, p)
				}
			}
		}
	})
	until := r.w.Now() + settleTime
	if err := r.w.Run(func() bool { return done || r.w.Now() > until }); err != nil || done {
		return lost, err
	}
	return nil, r.explained(workload.Blame("liveness", "the loss of %v was not accepted within %v; the last refusal: %v",
		lost, settleTime.Sub(0), refusal))
}

// walOf returns the WAL that a broker writes.
func (r *run) walOf(n *node) (own metadata.WAL, ok bool) {
	r.newest(func(s *metadata.State) {
		for _, w := range s.WALs() {
			if w.Broker == n.ID && w.Held && w.Holder == n.ID && w.State == metadatapb.WalState_WAL_STATE_OPEN {
				own, ok = w, true
			}
		}
	})
	return own, ok
}

// look is what fsck says of the cluster as a power loss would leave it now.
func (r *run) look(o fsck.Options) *fsck.Report {
	o.Crashed = true
	o.WALBuckets = r.crowd.WALBuckets()
	o.ZonalBuckets = r.crowd.ZonalBuckets()
	return fsck.CheckCluster(r.remains(), workload.BucketImage(r.w), o)
}
