package queueing

import (
	"errors"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// findDeadLetterID returns the topic id of a dead-letter queue, or nil for the name "".
func (c *Client) findDeadLetterID(sc *host.Scope, name string) ([]byte, error) {
	if name == "" {
		return nil, nil
	}
	t, err := c.find(sc, name)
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
func (c *Client) grantorToStore(target string, by Grantor) Grantor {
	if target == "" || !c.Has(Grantors) {
		return Grantor{}
	}
	return by
}

// resolveTarget returns the topic that a dead-letter queue or a binding names now. A new queue of that name takes the
// place of the one with the stored id, if the user who named it may still write there (rule 79). source is the
// queue whose dead letters go there, or "".
func (c *Client) resolveTarget(name string, storedID []byte, by Grantor, source string) (id metadata.UUID) {
	copy(id[:], storedID)
	switch t := c.Topics.Live(TopicName(name)); {
	case t == nil || t.ID == id || c.exists(id):
	case !t.Internal && !t.Config().Compact && c.MayWrite(by, t.Name) &&
		(source == "" || c.TakesDeadLetters(queueOf(t).Attributes, source)):
		return t.ID
	default:
		c.NoteStall(name, "was created anew, and its redrive policy or subscription may not write to it; set that again")
	}
	return id
}
