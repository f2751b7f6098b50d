package queueing

import (
	"cmp"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
)

// LocalReaders returns those consumer groups of a topic whose progress this broker stores. It leaves out a group with a
// long name that has no label yet.
func (g Groups) LocalReaders(t *replica.Topic) (names []string) {
	for id, label := range g.s.cluster.State.Permanent {
		if id.Topic != t.ID || len(id.Name) < queuedef.GroupHashBytes {
			continue
		}
		name := cmp.Or(label, id.Name[queuedef.GroupHashBytes:])
		if (queuedef.Queue{Group: name, Consumer: true}).StoredName() == id.Name {
			names = append(names, name)
		}
	}
	return names
}
