package roster

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/internal/host"
)

// A commit can reach the coordinator after a newer one: late, when it was held up on its way, or a second time,
// after the previous coordinator stopped during the write. A commit is therefore sent as opAdvance, which lowers no
// offset. Clients may also move back on purpose. That takes a second request, which a broker sends only for a recent
// commit, and only if it knows that no earlier attempt has taken effect.

// advanceAttemptsMax bounds the coordinators that may stop during one commit.
const advanceAttemptsMax = 4

var errInterrupted = errors.New("the group's coordinator has stopped during the commit, which may have taken effect")

// Unstored has the queues that a commit has left unchanged.
type Unstored struct {
	Conflicts []Progress // they were reset, or their failed retries are not those that the changes expect
	Overtaken []Position // they have a higher offset, which may be from a newer commit
}

// Has reports whether a queue is among them.
func (u Unstored) Has(queue forward.Partition) bool {
	return slices.ContainsFunc(u.Conflicts, func(p Progress) bool { return p.Queue == queue }) ||
		slices.ContainsFunc(u.Overtaken, func(p Position) bool { return p.Queue == queue })
}

// Commit returns once the offsets are durable. They never expire. Before it lowers the offset of a queue, it asks
// isRecent whether the client has only just committed it.
func (s *Service) Commit(
	sc *host.Scope, id string, offsets []Position, changes []RetryChange, isRecent func(forward.Partition) bool,
) (Unstored, error) {
	send := func(op operation, positions []Position) (response, error) {
		return s.call(sc, &request{op: op, group: id, positions: positions, changes: changes})
	}
	return commitInOrder(send, offsets, isRecent)
}

func commitInOrder(
	send func(operation, []Position) (response, error), offsets []Position, isRecent func(forward.Partition) bool,
) (Unstored, error) {
	got, err := send(opAdvance, offsets)
	attempts := 1
	for ; errors.Is(err, errInterrupted) && attempts < advanceAttemptsMax; attempts++ {
		got, err = send(opAdvance, offsets)
	}
	if err != nil {
		return Unstored{}, err
	}
	unstored := Unstored{Conflicts: got.unknown}
	var lower []Position
	for _, p := range got.leftOut(offsets) {
		if attempts == 1 && isRecent(p.Queue) {
			lower = append(lower, p)
		} else {
			unstored.Overtaken = append(unstored.Overtaken, p)
		}
	}
	if len(lower) == 0 {
		return unstored, nil
	}
	rest, err := send(opCommit, lower)
	unstored.Conflicts = append(unstored.Conflicts, rest.unknown...)
	return unstored, err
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
