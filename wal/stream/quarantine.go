package stream

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

// Holed is a range whose hole pins the log until Quarantined tells that its bytes have a copy.
type Holed struct {
	Hole HoleError
	// From and To bound what the log has of the range from the hole on, and all damage that recovery found:
	// what was lost lies in there, if anywhere. Whole frames; they stay readable until Quarantined. The opening state
	// does not count beside those: it may lie a whole ring before them, and can be built from objects.
	From, To wal.Position
}

// Holed lists the ranges that wait for Quarantined: closed, with everything below the hole committed.
func (e *Engine) Holed() []Holed {
	limit := e.log.Durable()
	e.mu.Lock()
	defer e.mu.Unlock()
	var list []Holed
	for _, r := range e.owing {
		if r.hole == nil || r.quarantined || r.unproven || r.refused || !r.closed || !r.quiet() ||
			r.discharged < min(r.hole.From, r.durable) {
			continue
		}
		h := Holed{Hole: *r.hole, From: noPin}
		take := func(from, to wal.Position) { h.From, h.To = min(h.From, from), max(h.To, min(to, limit)) }
		if i := r.find(r.discharged); i < len(r.entries) {
			take(min(r.entries[i].at.Frame, r.firstFragment()), e.ring.after(r.entries[len(r.entries)-1].at.Frame, limit))
		}
		for _, d := range e.damaged {
			take(d.From, d.To)
		}
		if h.From == noPin && r.stateDue {
			take(r.state.Frame, e.ring.after(r.state.Frame, limit))
		}
		if h.From == noPin { // the log has nothing of it
			h.From, h.To = limit, limit
		}
		list = append(list, h)
	}
	return list
}

// Quarantined notes that metadata holds a quarantine object for what the hole of a range left in the log:
// that pins the log no longer. What lies below the hole must be committed by then (Flush), else nothing
// changes.
func (e *Engine) Quarantined(id ID, epoch Epoch) {
	e.mu.Lock()
	if st := e.streams[id]; st != nil {
		for _, r := range slices.Clone(st.ranges) {
			if r.epoch == epoch && r.hole != nil && r.discharged >= min(r.hole.From, r.durable) {
				e.discharge(r, r.end)
				e.dischargeState(r)
				r.marked, r.quarantined = true, true
				probe.Hit(probe.StreamQuarantined)
			}
		}
	}
	e.recount()
	e.mu.Unlock()
	e.trim()
}

// giveUpPinning lets ranges be quarantined that pin half of the ring, or fill half of the index, and cannot be
// committed, for an object that their state is built from is damaged: they become holes. A full ring or index stops
// every partition; restored before that, the object would still have helped them. The caller holds e.mu.
func (e *Engine) giveUpPinning() {
	stuck := 0 // entries
	for _, r := range e.owing {
		if r.stateless {
			stuck += len(r.entries) - r.find(r.discharged)
		}
	}
	for _, r := range slices.Clone(e.owing) {
		first := e.firstOwed(r)
		if first == noPin || first+e.ringBytes/2 >= e.newest && stuck < e.cfg.MaxEntries/2 {
			continue
		}
		if r.stateless {
			probe.Hit(probe.StreamStatelessGivenUp)
			e.puncture(r, &HoleError{ID: r.st.id, Epoch: r.epoch, From: r.discharged, To: Unknown,
				Why: "the preceding state was lost with an object, and these offsets block WAL trimming"})
			// Only now: what is refused and what lies in a hole are both out of the account, and leave it once.
			r.refused, r.stateless = false, false
			e.stats.RefusedRanges--
		}
	}
}

// firstOwed is the first frame with something that r owes, noPin if there is none. The caller holds e.mu.
func (e *Engine) firstOwed(r *rangeLog) wal.Position {
	first := noPin
	if i := r.find(r.discharged); i < len(r.entries) {
		first = min(r.entries[i].at.Frame, r.firstFragment())
	}
	if r.stateDue {
		first = min(first, r.state.Frame)
	}
	return first
}

// errOutstanding is returned by GiveUp while an upload uses a key below.
var errOutstanding = errors.New("stream: an upload with a lower key is in flight")

// GiveUp gives up a key that the owner took from the catalog for an object of its own. Giving a key up does so
// with all below it, so that an upload under a lower one must end first: until then this fails, to be repeated.
func (e *Engine) GiveUp(sc *host.Scope, seq uint64) error {
	if err := e.uploading.Acquire(sc, 1); err != nil {
		return err
	}
	defer e.uploading.Release(1)
	if q := e.uploads.queue; len(q) > 0 && q[0].seq < seq {
		probe.Hit(probe.StreamGiveUpWaits)
		return fmt.Errorf("%w: %s", errOutstanding, q[0].key)
	}
	return e.cat.GiveUp(sc, seq)
}
