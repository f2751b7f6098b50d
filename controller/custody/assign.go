package custody

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/internal/invariant"
)

func (s *step) countWork() {
	s.recovers = map[int32]int{}
	for i := range s.view.WALs {
		if w := &s.view.WALs[i]; w.NeedsRecovery && w.Held {
			s.recovers[w.Holder.Broker]++
		}
	}
	s.incoming = map[int32]int{}
	for i := range s.Moves {
		if m := &s.Moves[i]; !m.Nobody {
			s.incoming[m.To]++
		}
	}
}

// assignOrphans gives a recoverer to each WAL that needs one, oldest first. It assigns them all at once, so that the
// loss of many brokers takes no longer than that of one.
func (s *step) assignOrphans() {
	var orphans []*WAL
	for i := range s.view.WALs {
		if w := &s.view.WALs[i]; w.NeedsRecovery && !w.Held {
			orphans = append(orphans, w)
		}
	}
	slices.SortStableFunc(orphans, func(a, b *WAL) int { return cmp.Compare(a.Opened, b.Opened) })
	for _, w := range orphans {
		if !s.hasRoom(w) {
			continue
		}
		if to := s.choose(w, func(*Broker) bool { return true }); to != nil {
			s.assign(w, to)
		}
	}
}

func (s *step) hasRoom(w *WAL) bool { return len(s.out.Assignments) < s.Room && !s.Resting[w.ID] }

// choose returns the best recoverer of w among the brokers that pass the filter, or nil.
func (s *step) choose(w *WAL, filter func(*Broker) bool) (best *Broker) {
	for i := range s.view.Brokers {
		b := &s.view.Brokers[i]
		if b.mayRecover(w.Site) && filter(b) && (best == nil || s.compare(w.Site, b, best) < 0) {
			best = b
		}
	}
	return best
}

// compare orders two recoverers by how well they are placed, and then by how much they have to do.
func (s *step) compare(site Site, a, b *Broker) int {
	return cmp.Or(
		cmp.Compare(tier(a, site), tier(b, site)),
		cmp.Compare(distance(a, site), distance(b, site)),
		cmp.Compare(s.recovers[a.ID], s.recovers[b.ID]),
		cmp.Compare(a.Partitions+s.incoming[a.ID], b.Partitions+s.incoming[b.ID]),
	)
}

// tier puts a draining broker after those that are likely to reach the site, but before those that only might.
func tier(b *Broker, site Site) int {
	switch {
	case b.Draining:
		return 1
	case b.Reach(site) >= Presumed:
		return 0
	}
	return 2
}

// distance prefers the WAL's rack, which keeps even an object WAL's partitions near their clients, and then the WAL's
// creator, whose machine may have the volume.
func distance(b *Broker, site Site) (d int) {
	if b.Rack != site.Rack {
		d += 2
	}
	if b.ID != site.Creator {
		d++
	}
	return d
}

func (s *step) assign(w *WAL, to *Broker) {
	invariant.Check(to.Live && !to.Suspected && (!w.Held || w.Holder != to.epoch()), invariant.MoveTarget,
		"WAL %s is assigned to broker %d, which is fenced, is suspected or already holds it", w.ID, to.ID)
	invariant.Check(!w.Written, invariant.OneHolder, "WAL %s is assigned while broker %d writes it", w.ID, w.Holder.Broker)
	a := Assignment{WAL: w.ID, To: to.epoch()}
	if w.Held {
		a.Replaces = w.Generation
	}
	s.recovers[to.ID]++
	s.out.Assignments = append(s.out.Assignments, a)
}
