package drive

import (
	"slices"
	"time"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// A cloud volume attaches only in its own zone, which the rack stands for. Other volumes are reachable from every rack,
// and the leader cannot tell the two kinds apart, so a recoverer elsewhere gets a turn too.

// shortTurns is how many turns of a recoverer that is probably in the wrong zone fit into Config.RecoverDeadline.
const shortTurns = 12

// inZone reports whether a broker is likely to reach w: it is in w's rack or, without racks, created w.
func inZone(w metadata.WAL, broker int32, rack string) bool {
	return rack == w.Rack && (rack != "" || broker == w.Broker)
}

// recoverers returns the brokers that may recover w: the seats and, if its zone has none, the brokers that drain there.
func (h *hall) recoverers(w metadata.WAL) []metadata.Seat {
	list := slices.Clone(h.list)
	elsewhere := func(x metadata.Seat) bool { return x.Rack != w.Rack }
	if w.Rack == "" || w.OfObjects() || len(slices.DeleteFunc(slices.Clone(list), elsewhere)) > 0 {
		return list
	}
	return append(list, slices.DeleteFunc(slices.Clone(h.draining), elsewhere)...)
}

// releaseWait is how long a closed range vouches for a recoverer in another zone, unless it has only uploads left.
const releaseWait = 5 * time.Second

// reached reports whether the recoverer has closed a range, and so has the volume. Ranges also go with deleted topics.
// Others can close them too, which shows when the recoverer closes no more, or does not release a WAL that has nothing
// left.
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

// bringHome gives w to a broker in its zone if its recoverer is elsewhere and has not shown that it reaches the volume.
// If every broker there has had a turn, it reports the recoverer as misplaced instead.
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
