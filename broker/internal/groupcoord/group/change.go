package group

// ChangeKind says what a record did to a group.
type ChangeKind uint8

// The kinds of Change.
const (
	OffsetCommitted   ChangeKind = iota // also by a transaction's commit marker; pending offsets are no change
	OffsetDeleted                       // the partition may have had no committed offset
	MembershipChanged                   // Membership is nil if the group is not a classic one
	GroupDeleted                        // with all its offsets
)

// Change is one effect of a record on a Store.
type Change struct {
	Kind       ChangeKind
	Group      string
	Offset     Offset      // for OffsetDeleted, only its topic and partition
	Membership *Membership // shared with the Store, which never changes it in place
}

// Observe has Apply call fn for each change, in order. fn also gets each repeated commit, which has a later commit time
// than the stored one (see [RepeatResult]). fn must not change the store.
func (s *Store) Observe(fn func(Change)) { s.observer = fn }

func (s *Store) notify(c Change) {
	if s.observer != nil {
		s.observer(c)
	}
}

// Membership returns the stored generation of a classic group, or nil. The caller must not change it.
func (s *Store) Membership(group string) *Membership {
	if g := s.groups[group]; g != nil {
		return g.membership
	}
	return nil
}
