package roster

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// A commit can reach the coordinator after a newer one: late, when its broker has given up on it, or a second time,
// after the previous coordinator stopped during the write. From feature level 8, a commit is therefore sent as
// opAdvance, which lowers no offset. Clients may also move back on purpose. That takes a second request, which a broker
// sends only while it still waits for the commit, and knows that no earlier attempt has taken effect.

// advanceAttemptsMax bounds the coordinators that may stop during one commit.
const advanceAttemptsMax = 4

var (
	errInterrupted = errors.New("the group's coordinator has stopped during the commit, which may have taken effect")
	errOvertaken   = errors.New("the group has committed a higher offset while this commit was repeated")
)

// Commit returns once the offsets are durable. They never expire. It leaves out, and returns as conflicts, the queues
// that were reset, or whose failed retries are not those that the changes expect.
func (s *Service) Commit(
	sc *host.Scope, id string, offsets []Position, changes []RetryChange,
) (conflicts []Progress, _ error) {
	send := func(op operation, positions []Position) (response, error) {
		return s.call(sc, &request{op: op, group: id, positions: positions, changes: changes})
	}
	if s.deps.Member.HasLevel(metadata.LevelSafeguards) {
		return commitInOrder(send, offsets)
	}
	got, err := send(opCommit, offsets)
	return got.unknown, err
}

func commitInOrder(send func(operation, []Position) (response, error), offsets []Position) ([]Progress, error) {
	got, err := send(opAdvance, offsets)
	attempts := 1
	for ; errors.Is(err, errInterrupted) && attempts < advanceAttemptsMax; attempts++ {
		got, err = send(opAdvance, offsets)
	}
	if err != nil {
		return nil, err
	}
	lower := got.leftOut(offsets)
	if len(lower) == 0 {
		return got.unknown, nil
	}
	if attempts > 1 {
		return nil, errOvertaken
	}
	rest, err := send(opCommit, lower)
	return append(got.unknown, rest.unknown...), err
}

// leftOut returns those positions of a request that the response neither confirms nor reports as conflicts.
func (r *response) leftOut(asked []Position) []Position {
	answered := map[forward.Partition]bool{}
	for _, p := range r.positions {
		answered[p.Queue] = true
	}
	for _, p := range r.unknown {
		answered[p.Queue] = true
	}
	return slices.DeleteFunc(slices.Clone(asked), func(p Position) bool { return answered[p.Queue] })
}

// overlap has the offsets that concurrent changes of a group have decided on, which the stored offsets may lack.
type overlap struct {
	changes int
	offsets map[forward.Partition]int64
}

// beginChange counts a change as in progress until end is called.
func (s *Service) beginChange(g *groupState) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g.overlap.changes == 0 {
		g.overlap.offsets = map[forward.Partition]int64{}
	}
	g.overlap.changes++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		g.overlap.changes--
		if g.overlap.changes == 0 {
			g.overlap.offsets = nil
		}
	}
}
