package roster

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// Offsets returns all the offsets that a group has committed.
func (s *Service) Offsets(sc *host.Scope, id string) ([]Position, error) {
	got, err := s.call(sc, &request{op: opFetchAll, group: id})
	return got.positions, err
}

func (s *Service) serveFetchAll(sc *host.Scope, r *request) (out response, _ error) {
	offsets, err := s.stored(sc, r)
	for _, o := range offsets {
		if o.Offset >= 0 { // a queue may be locked before its first commit
			out.positions = append(out.positions, Position{queueOf(&o), o.Offset})
		}
	}
	return out, err
}

// Reset stores an administrator's offsets, and discards the failed retries of their queues. Running consumers still
// have their old positions, so the coordinator stores no commit of these queues until Resume.
func (s *Service) Reset(sc *host.Scope, id string, offsets []Position) error {
	_, err := s.call(sc, &request{op: opReset, group: id, positions: offsets})
	return err
}

// Resume says that a consumer reads a queue from the offset of a reset. It reports false if another reset has moved the
// queue elsewhere meanwhile.
func (s *Service) Resume(sc *host.Scope, id string, at Position) (bool, error) {
	got, err := s.call(sc, &request{op: opResume, group: id, positions: []Position{at}})
	return len(got.positions) > 0, err
}

// Delete deletes the offsets and locks of a group, if it has any. It refuses a group with members.
func (s *Service) Delete(sc *host.Scope, id string) error {
	_, err := s.call(sc, &request{op: opDelete, group: id})
	return err
}

var errInUse = replica.Explain(ErrRefused, "the group has consumers; stop them before you delete its offsets")

func (s *Service) serveDelete(sc *host.Scope, r *request) error {
	if len(s.LocalMembers(r.group)) > 0 {
		return errInUse
	}
	// A group without offsets has nothing to delete. It may be a share group, whose state this package does not know.
	offsets, err := s.stored(sc, r)
	if err != nil || len(offsets) == 0 {
		return err
	}
	result, err := groupcoord.Ask[group.DeleteResult](sc, s.deps.Groups, r.group, func(t group.Token) group.Event {
		return group.Delete{Token: t}
	})
	if result.Kind == group.NonEmpty {
		return errInUse
	}
	return groupcoord.AsError(result.Kind, err)
}

// LocalReaders returns those groups with offsets in a topic that this broker coordinates.
func (s *Service) LocalReaders(t *replica.Topic) (ids []string) {
	for g := range s.deps.Groups.AllCommitted {
		if slices.ContainsFunc(g.Offsets, func(o group.Offset) bool { return o.Topic == t.Name }) {
			ids = append(ids, g.ID)
		}
	}
	return ids
}
