package drive

import (
	"slices"
	"time"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// A cloud volume can be attached only in its own zone, which is the rack of its WAL. Other kinds of volume are
// reachable from every rack, and the controller leader cannot tell the kinds apart. So it prefers a recoverer in the
// WAL's zone, but gives one in another zone a turn too.

// shortTurns divides Config.RecoverDeadline into the shorter deadline for a recoverer that is probably in the wrong
// zone.
const shortTurns = 12

// inZone reports whether a broker is likely to reach w: it is in w's rack or, without racks, created w.
func inZone(w metadata.WAL, broker int32, rack string) bool {
	return rack == w.Rack && (rack != "" || broker == w.Broker)
}

// recoverers returns the brokers that may recover w: those that can take partitions and, if none of them is in w's
// zone, also the draining brokers there.
func (h *hall) recoverers(w metadata.WAL) []metadata.Seat {
	list := slices.Clone(h.list)
	elsewhere := func(x metadata.Seat) bool { return x.Rack != w.Rack }
	if w.Rack == "" || w.OfObjects() || len(slices.DeleteFunc(slices.Clone(list), elsewhere)) > 0 {
		return list
	}
	return append(list, slices.DeleteFunc(slices.Clone(h.draining), elsewhere)...)
}

// releaseWait is for how long closing a range counts as proof that a recoverer in another zone has the volume. The
// limit does not apply once the recoverer has only uploads left.
const releaseWait = 5 * time.Second

// reached reports whether the recoverer, the broker assigned to recover w, appears to have attached the volume. The
// evidence is that a range (one leader epoch of a partition) on the WAL has been closed. Ranges that disappeared with a
// deleted topic do not count. Something other than the recoverer may have closed the range, so the evidence expires
// after releaseWait if ranges are still open, or if the WAL has nothing left to upload and is still not released.
func (p *planner) reached(w metadata.WAL, x *recovery) bool {
	if p.now >= x.since.Add(releaseWait) && (x.open > 0 || len(p.s.Owed(w.ID)) == 0) {
		return false
	}
	existing := 0
	for _, stream := range x.streams {
		if _, known := p.s.PartitionOf(stream); known {
			existing++
		}
	}
	return x.open < existing
}

// bringHome reassigns w to a broker in w's zone if its recoverer is in another zone and has not shown that it can
// attach the volume. asked says that bringHome has planned the reassignment. misplaced says that it could not, because
// every broker in the zone has been tried already.
func (p *planner) bringHome(w metadata.WAL, x *recovery) (asked, misplaced bool) {
	holder, _ := p.s.Broker(w.Holder)
	if w.OfObjects() || inZone(w, holder.ID, holder.Rack) || p.reached(w, x) {
		return false, false
	}
	excluded := map[int32]bool{}
	for _, seat := range p.hall.recoverers(w) {
		home := inZone(w, seat.Broker, seat.Rack)
		misplaced = misplaced || home && w.Rack != ""
		excluded[seat.Broker] = !home || x.tried[Epoch{seat.Broker, p.hall.epochs[seat.Broker]}]
	}
	// Without racks the recoverer may well be in the right zone, and in the middle of an attach.
	early := w.Rack == "" && p.now < x.since.Add(p.d.cfg.RecoverDeadline/shortTurns+scanTime(w))
	if early || !p.room(subject{wal: w.ID}) {
		return false, false
	}
	r, found := p.hall.recoverer(w, excluded)
	if !found {
		return false, misplaced
	}
	x.tried[r] = true // now, because it may hand the WAL back before the next plan
	p.add(&metadatapb.AssignRecoverer{Wal: w.ID[:], Broker: r.Broker, Epoch: r.Epoch, Replaces: w.Generation})
	return true, false
}
