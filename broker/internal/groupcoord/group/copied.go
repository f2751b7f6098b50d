package group

import (
	"maps"
	"math"
	"slices"
)

// CopiedEpoch is the Offset.LeaderEpoch of an offset that an import has copied from another cluster, whose own leader
// epoch would mean nothing here. Either all offsets of a Commit have it, or none. Such a commit is refused with
// NonEmpty once the group is in use on this cluster (rule 116).
const CopiedEpoch = math.MinInt32

// ClientEpoch returns a leader epoch as clients may commit or see it: CopiedEpoch becomes the unknown epoch.
func ClientEpoch(epoch int32) int32 {
	if epoch == CopiedEpoch {
		return -1
	}
	return epoch
}

func isCopy(o Offset) bool { return o.LeaderEpoch == CopiedEpoch }

// InUse reports whether a group has had members, or stores an offset that no import has copied.
func (c *Coordinator) InUse(id string) bool {
	g := c.groups[id]
	return g != nil && (len(g.members) > 0 || g.consumer != nil || g.streams != nil) || hasOwnState(c.store.groups[id])
}

// admitCopy says whether an import may replace the offsets of a group.
func admitCopy(g *machine) Kind {
	if g.coord.InUse(g.id) {
		return NonEmpty
	}
	// The copy would follow the records in flight, so it must know that they are all copies too.
	if len(g.pending) > g.commits.records {
		return NotAvailable
	}
	for _, part := range slices.SortedFunc(maps.Keys(g.commits.newest), compareParts) {
		if !isCopy(g.commits.newest[part].Offset) {
			return NonEmpty
		}
	}
	return OK
}

// hasOwnState reports whether anything but copied offsets is stored for a group. s may be nil.
func hasOwnState(s *stored) bool {
	if s == nil {
		return false
	}
	for o := range s.offsets.all {
		if !isCopy(o) {
			return true
		}
	}
	// keepSimpleGroup stores a membership for a group that never had members. If that counted, deleting an imported topic
	// to start over would keep the next import from copying the group's offsets.
	hadMembers := s.membership != nil && (s.membership.Generation != 0 || s.membership.ProtocolType != "")
	return hadMembers || s.consumers != nil || s.streams != nil || len(s.pending) > 0
}
