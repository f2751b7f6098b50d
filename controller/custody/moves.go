package custody

import (
	"fmt"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
)

// MovesInTurn is how many moves an owner drives at a time, oldest first (as broker.movesMax). The others wait for their
// turn, which is nobody's fault: an operator may begin any number at once.
const MovesInTurn = 64

// storeOutage is how much longer a move may take whose owner has an object WAL, which needs the store to seal a range.
const storeOutage = 2 * time.Minute

// Move is a partition move that is under way.
type Move struct {
	metadata.Move
	InStore bool          // the range that it seals is in an object WAL
	Stall   time.Duration // how long the owner's WAL has worked on one write
}

// moveKey names a move: a stream has one at a time.
type moveKey struct {
	stream uint64
	begun  uint64 // index of its BeginMove
}

// suspectLateMovers suspects the live owner of a move that it has not ended in time. Nobody else may close the range of
// a live epoch (rule 25), so what is left is to end that epoch. The deadline does not run while the owner's WAL is
// stalled, because the owner's Watch can tell whether that is a shared outage (rule 54).
func (s *step) suspectLateMovers() {
	seen := make(map[moveKey]host.Time, len(s.moves))
	turn := map[Epoch]int{}
	for i := range s.Moves {
		m := &s.Moves[i]
		key, owner := moveKey{m.Stream, m.Begun}, Epoch{m.From, m.FromEpoch}
		turn[owner]++
		since, known := s.moves[key]
		if !known || turn[owner] > MovesInTurn || m.Stall > s.deadlines.Move/2 {
			since = s.Now
		}
		seen[key] = since
		deadline := s.deadlines.Move
		if m.InStore {
			deadline += storeOutage
		}
		if !m.Recovering && s.passed(longtimer.Move, s.Now.Sub(since), deadline) {
			s.suspect(owner, fmt.Sprintf("reassignment of stream %d did not finish in %v", m.Stream, deadline))
		}
	}
	s.moves = seen
}
