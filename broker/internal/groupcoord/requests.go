package groupcoord

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// Ask delivers an event to the group id and waits for its result, which has the type R.
func Ask[R group.Result](sc *host.Scope, gs *Groups, id string, event func(group.Token) group.Event) (R, error) {
	return Submit[R](gs, id, event)(sc)
}

// Submit delivers the event like Ask, and returns a function that waits for the result.
func Submit[R group.Result](gs *Groups, id string, event func(group.Token) group.Event) func(*host.Scope) (R, error) {
	wait, err := TrySubmit[R](gs, id, event)
	if err != nil {
		return func(*host.Scope) (none R, _ error) { return none, err }
	}
	return wait
}

// TrySubmit is Submit for a caller that must know whether the event was delivered. If it fails, the event was not.
func TrySubmit[R group.Result](
	gs *Groups, id string, event func(group.Token) group.Event,
) (wait func(*host.Scope) (R, error), _ error) {
	var none R
	g, err := gs.coordinatorOf(id)
	if err != nil {
		return nil, err
	}
	reply := g.submit(id, event)
	return func(sc *host.Scope) (R, error) {
		res, err := g.await(sc, reply)
		if r, ok := res.(R); ok && err == nil {
			return r, nil
		}
		return none, coordinator.ErrNotCoordinator
	}, nil
}

// RefusalError is a result other than group.OK, as an error.
type RefusalError struct{ Kind group.Kind }

func (e RefusalError) Error() string { return fmt.Sprintf("the group coordinator refused: %v", e.Kind) }

// AsError combines the outcome of a request into one error, which is nil for group.OK.
func AsError(kind group.Kind, err error) error {
	if err != nil || kind == group.OK {
		return err
	}
	return RefusalError{kind}
}

// Describe returns the state and the members of a group.
func (gs *Groups) Describe(id string) (d group.Description, found bool, err error) {
	var kind group.Kind
	err = gs.read(id, func(c *group.Coordinator) { d, kind = c.Describe(id) })
	return d, err == nil && kind == group.OK, err
}

// DescribeConsumer is Describe for consumer groups.
func (gs *Groups) DescribeConsumer(id string) (d group.ConsumerDescription, found bool, err error) {
	var kind group.Kind
	err = gs.read(id, func(c *group.Coordinator) { d, kind = c.DescribeConsumer(id) })
	return d, err == nil && kind == group.OK, err
}

// ValidateFetch checks the member that asks for a group's offsets.
func (gs *Groups) ValidateFetch(id, memberID string, epoch int32) (kind group.Kind, err error) {
	err = gs.read(id, func(c *group.Coordinator) { kind = c.ValidateFetch(id, memberID, epoch) })
	return kind, err
}

// InUse is group.Coordinator.InUse.
func (gs *Groups) InUse(id string) (used bool, err error) {
	err = gs.read(id, func(c *group.Coordinator) { used = c.InUse(id) })
	return used, err
}

// read calls fn with the group's coordinator locked.
func (gs *Groups) read(id string, fn func(*group.Coordinator)) error {
	g, err := gs.coordinatorOf(id)
	if err != nil {
		return err
	}
	//guard:refuse CanServeReads
	if !gs.storage.CanServeReads() {
		return coordinator.ErrNotCoordinator
	}
	return g.Do(func() {
		g.useCurrentTopics()
		fn(g.coord)
	})
}

// List returns all groups that this broker coordinates, or coordinator.ErrLoading if some are not loaded yet.
func (gs *Groups) List() ([]group.Listed, error) { return collect(gs, (*group.Coordinator).List) }

// IDs is List for the ids that begin with prefix. It may repeat one.
func (gs *Groups) IDs(prefix string) ([]string, error) {
	return collect(gs, func(c *group.Coordinator) []string { return c.IDs(prefix) })
}

// Lacks reports whether this broker is the coordinator for id and has no such group.
func (gs *Groups) Lacks(id string) (lacks bool) {
	if g, err := gs.coordinatorOf(id); err == nil {
		g.Locked(func() { lacks = !g.coord.Has(id) })
	}
	return lacks
}

func collect[T any](gs *Groups, of func(*group.Coordinator) []T) (list []T, _ error) {
	//guard:refuse CanServeReads
	if !gs.storage.CanServeReads() {
		return nil, coordinator.ErrNotAvailable
	}
	if gs.router().Loading() {
		return nil, coordinator.ErrLoading
	}
	for _, g := range gs.coordinatorParts() {
		g.Locked(func() { list = append(list, of(g.coord)...) })
	}
	return list, nil
}

// Offsets returns a group's committed offsets. unstable lists the partitions that have offsets in open transactions.
// Both are sorted by topic and partition. The caller sets stale if it could not bring its view of the topics up to
// date. The group's coordinator then fails with coordinator.ErrLoading, because it cannot tell which topics still
// exist.
func (gs *Groups) Offsets(
	sc *host.Scope, id string, stale bool,
) (offsets []group.Offset, unstable []group.Part, err error) {
	return gs.NewOffsetReader(sc, stale, id).Offsets(id)
}

// OffsetReader is Groups.Offsets in two steps, for a request that must not wait once it holds the memory for its
// response. It serves only the request for which it was made.
type OffsetReader struct {
	groups *Groups
	err    error // why it cannot read the groups that this broker coordinates
}

// NewOffsetReader confirms that the broker has not been replaced since the request arrived (rule 28). Whatever is
// durable here from then on includes every commit that was acknowledged before the request.
func (gs *Groups) NewOffsetReader(sc *host.Scope, stale bool, ids ...string) OffsetReader {
	isCoordinated := func(id string) bool {
		_, err := gs.coordinatorOf(id)
		return err == nil
	}
	switch {
	case stale || !slices.ContainsFunc(ids, isCoordinated):
		return OffsetReader{gs, coordinator.ErrLoading}
	//guard:refuse ConfirmOwnership
	case !gs.storage.ConfirmOwnership(sc):
		return OffsetReader{gs, coordinator.ErrNotCoordinator}
	}
	return OffsetReader{groups: gs}
}

// Offsets is Groups.Offsets without a wait.
func (r OffsetReader) Offsets(id string) (offsets []group.Offset, unstable []group.Part, err error) {
	gs := r.groups
	g, err := gs.coordinatorOf(id)
	if err != nil {
		return nil, nil, err
	}
	if r.err != nil {
		return nil, nil, r.err
	}
	err = g.Do(func() { offsets, unstable = g.coord.Store().Offsets(id), g.coord.Store().Unstable(id) })
	if err != nil {
		return nil, nil, coordinator.ErrNotCoordinator
	}
	return gs.counting(offsets), slices.DeleteFunc(unstable, func(p group.Part) bool {
		t := gs.topics.Live(p.Topic)
		return t == nil || t.ID != p.TopicID
	}), nil
}

// OffsetCount returns how many offsets Offsets would copy, or 0 if this broker does not coordinate the group.
func (gs *Groups) OffsetCount(id string) (count int) {
	if g, err := gs.coordinatorOf(id); err == nil {
		g.Locked(func() { count = g.coord.Store().OffsetCount(id) })
	}
	return count
}

// counting returns the offsets that still count: those of topics that exist now, at most one for each partition. An
// offset with a topic id replaces one that was stored without. offsets must be sorted as group.Store returns them.
func (gs *Groups) counting(offsets []group.Offset) (kept []group.Offset) {
	var t *replica.Topic
	for i := range offsets {
		o := &offsets[i]
		if t == nil || t.Name != o.Topic {
			t = gs.topics.Live(o.Topic)
			if t == nil {
				continue
			}
		}
		if o.TopicID != t.ID && o.TopicID != [16]byte{} {
			continue
		}
		if n := len(kept); n > 0 && kept[n-1].Topic == o.Topic && kept[n-1].Partition == o.Partition {
			kept = kept[:n-1] // the offset without a topic id sorts first
		}
		o.LeaderEpoch = group.ClientEpoch(o.LeaderEpoch)
		kept = append(kept, *o)
	}
	return kept
}
