package metadata

import (
	"maps"
	"slices"
	"uuid"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/invariant"
)

// Nearly every stream has a leader, no hole and no closed range pending upload. The state tracks the exceptions, so
// that periodic work does not visit the rest.

// unsettledOn reports whether st is "unsettled" on w: it has a closed range pending upload there, or has lost offsets
// with w (a hole). An accepted hole counts only while w can still be read, because a restore leaves one in every
// stream, and never if it comes from a lost object.
func (st *stream) unsettledOn(w *wal) bool {
	readable := w.state != metadatapb.WalState_WAL_STATE_RELEASED
	pending := func(r *rng) bool { return r.wal == w.id && st.frontier(r) < r.end }
	lost := func(h *hole) bool { return h.wal == w.id && (!h.accepted || readable && h.why != objectLost) }
	return slices.ContainsFunc(st.ranges, pending) || slices.ContainsFunc(st.holes, lost)
}

// trackUnsettled updates wal.unsettled after a range of st was closed, committed or trimmed, or its holes changed.
func trackUnsettled(s *State, st *stream) {
	for _, r := range st.ranges {
		if w := s.wals[r.wal]; st.unsettledOn(w) {
			w.unsettled[st.id] = true
		} else {
			delete(w.unsettled, st.id)
		}
	}
}

func (w *wal) sortedUnsettled() []uint64 { return slices.Sorted(maps.Keys(w.unsettled)) }

// checkUnsettled verifies what trackUnsettled and MarkDeleting maintain.
func checkUnsettled(s *State) error {
	for _, w := range s.sortedWals() {
		want := slices.DeleteFunc(w.sortedStreams(), func(id uint64) bool { return !s.streams.get(id).unsettledOn(w) })
		got := w.sortedUnsettled()
		if w.state == metadatapb.WalState_WAL_STATE_RELEASED { // a release leaves its accepted losses tracked
			got = slices.DeleteFunc(got, func(id uint64) bool {
				return w.streams.get(id) > 0 && !s.streams.get(id).unsettledOn(w)
			})
		}
		if !slices.Equal(got, want) {
			return broken(invariant.CoveredOnce, "WAL %s tracks the unsettled streams %v instead of %v", w.id, got, want)
		}
	}
	tracked, marked := 0, 0
	for id, t := range s.topics {
		if t.deleting && !t.deleted() {
			marked++
		}
		if t.deleting && s.deleting[id] {
			tracked++
		}
	}
	if tracked != marked || tracked != len(s.deleting) {
		return broken(invariant.IDNeverReused, "%d topics are being deleted, but %d are tracked", marked, len(s.deleting))
	}
	return nil
}

// UnsettledOn returns, sorted, the streams on a WAL that have a closed range pending upload or have lost offsets there.
// Its cost depends only on the number of those streams.
func UnsettledOn(s *State, id uuid.UUID) []uint64 {
	if w := s.wals[id]; w != nil {
		return w.sortedUnsettled()
	}
	return nil
}

// Impaired returns a sorted superset of the streams that have no leader, have a hole that is not accepted, or belong to
// a topic that is being deleted. It visits healthy streams only on a WAL that is being recovered.
func Impaired(s *State) []uint64 {
	ids := s.unowned.ids()
	for _, id := range slices.SortedFunc(maps.Keys(s.deleting), uuid.UUID.Compare) {
		ids = append(ids, s.topics[id].streams...)
	}
	for _, w := range s.sortedWals() {
		if w.old > 0 || w.open > 0 && !w.resumed { // nobody may append to some of its open ranges
			ids = append(ids, w.sortedStreams()...)
		} else {
			ids = append(ids, w.sortedUnsettled()...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// UnownedStreams returns, sorted, the streams whose last range is closed, except for those of deleted topics.
func UnownedStreams(s *State) []uint64 { return s.unowned.ids() }

// PinnedStreams returns, sorted, the streams that State.Pin knows.
func PinnedStreams(s *State) []uint64 { return slices.Sorted(maps.Keys(s.pins)) }

// StreamsIn returns, sorted, the streams that refer to any of the roots.
func StreamsIn(s *State, roots []Root) (ids []uint64) {
	for _, r := range roots {
		if o := s.objects[r.ID]; o != nil {
			for _, use := range o.live.all() {
				ids = append(ids, use.stream)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
