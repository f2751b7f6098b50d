package groupcoord

import "github.com/weirmq/weir/broker/internal/groupcoord/group"

// Committed is a classic, consumer or streams group with its committed offsets, sorted by topic and partition.
type Committed struct {
	group.Listed
	Offsets  []group.Offset
	Assigned []string // see group.Coordinator.AssignedTopics
}

// AllCommitted yields the loaded groups of this broker that have assignments, or offsets for existing topics. It locks
// a coordinator for one group at a time and does not check the fence, so it is for monitoring only.
func (gs *Groups) AllCommitted(yield func(Committed) bool) {
	for _, g := range gs.coordinatorParts() {
		var groups []group.Listed
		_ = g.Do(func() { groups = g.coord.List() }) // a stopped coordinator's groups belong to its successor
		for _, listed := range groups {
			c := Committed{Listed: listed}
			_ = g.Do(func() {
				c.Offsets = g.coord.Store().Offsets(listed.ID)
				c.Assigned = g.coord.AssignedTopics(listed.ID)
			})
			c.Offsets = gs.counting(c.Offsets)
			if len(c.Offsets)+len(c.Assigned) > 0 && !yield(c) {
				return
			}
		}
	}
}

// PeekOffsets is Groups.Offsets without the confirmation of ownership, which would do I/O; see package peek.
func (gs *Groups) PeekOffsets(id string) ([]group.Offset, error) {
	offsets, _, err := OffsetReader{groups: gs}.Offsets(id)
	return offsets, err
}
