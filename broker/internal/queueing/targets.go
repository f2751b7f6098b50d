package queueing

import (
	"errors"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// targets finds the queues that the broker writes to for a user: dead-letter queues, and those of bindings.
type targets struct{ s *Service }

// find returns the topic id of a dead-letter queue.
func (ts targets) find(sc *host.Scope, name string) ([]byte, error) {
	s := ts.s
	if name == "" {
		return nil, nil
	}
	t, err := s.find(sc, name)
	switch {
	case errors.Is(err, ErrNotFound):
		return nil, invalid("the dead-letter queue %.260q does not exist", name)
	case err != nil:
		return nil, err
	case t.Config().Compact:
		return nil, invalid("the topic %s is compacted, so it cannot keep dead letters", t.Name)
	}
	return t.ID[:], nil
}

// grantorToStore returns none below feature level 7, or without a target.
func (ts targets) grantorToStore(target string, by Grantor) Grantor {
	s := ts.s
	if target == "" || !s.hasDeliveryLevel() {
		return Grantor{}
	}
	return by
}

// resolve returns the topic that a dead-letter queue or a binding names now. A new queue of that name takes the
// place of the one with the stored id, if the user who named it may still write there (rule 79). source is the
// queue whose dead letters go there, or "".
func (ts targets) resolve(name string, storedID []byte, by Grantor, source string) (id metadata.UUID) {
	s := ts.s
	copy(id[:], storedID)
	switch t := s.deps.Topics.Live(TopicName(name)); {
	case t == nil || t.ID == id || s.exists(id):
	case !t.Internal && !t.Config().Compact && s.deps.MayWrite(by, t.Name) &&
		(source == "" || s.deps.TakesDeadLetters(queueOf(t).Attributes, source)):
		return t.ID
	default:
		s.NoteStall(name, "was created anew, and its redrive policy or subscription may not write to it; set that again")
	}
	return id
}
