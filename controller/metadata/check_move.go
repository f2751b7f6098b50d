package metadata

import "github.com/weirmq/weir/internal/invariant"

// checkMoves looks at moves, at brokers on their way out, and at which partitions have no owner.
func (s *State) checkMoves() error {
	for _, b := range s.Brokers() {
		if b.Draining && !b.Live || b.Deregistered && b.Live {
			return broken(invariant.MoveTarget, "broker %d epoch %d has inconsistent draining and live states", b.ID, b.Epoch)
		}
	}
	for _, id := range s.sortedMoves() {
		st, m := s.streams.get(id), s.moves[id]
		if st == nil || st.last().end != Open || s.topics[st.topic].deleting {
			return broken(invariant.MoveTarget, "stream %d is moving but has no open range, or is being deleted", id)
		}
		if m.begun == 0 || m.begun > s.index || s.live(m.from, m.fromEpoch) == nil && !s.fenced(m.from, m.fromEpoch) {
			return broken(invariant.MoveTarget, "stream %d has a move with invalid origin: index %d, broker %d epoch %d",
				id, m.begun, m.from, m.fromEpoch)
		}
		if m.toEpoch != 0 && (s.live(m.to, m.toEpoch) == nil || s.target(m.to, nil) == nil) {
			return broken(invariant.MoveTarget, "stream %d is moving to broker %d epoch %d, which cannot take it",
				id, m.to, m.toEpoch)
		}
	}
	closed := 0
	for _, id := range s.sortedStreams() {
		if st := s.streams.get(id); st.last().end != Open && !s.topics[st.topic].deleted() {
			closed++
			if !s.unowned.get(id) {
				return broken(invariant.RangesTile, "stream %d is closed but not tracked as closed", id)
			}
		}
	}
	if closed != s.unowned.count {
		return broken(invariant.RangesTile, "%d streams are tracked as closed, but %d are closed", s.unowned.count, closed)
	}
	return nil
}
