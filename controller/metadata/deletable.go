package metadata

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// backupGate holds deletions back so that the newest snapshot in the bucket stays restorable.
type backupGate struct {
	index  uint64 // of the newest snapshot in the bucket; 0: nothing writes snapshots, and the gate is open
	failed uint64 // of the newest snapshot that the store rejected
}

// Deletable returns the destroyed objects that the collector may delete once their grace period is over: those whose
// destruction a bucket snapshot covers. When the store rejects snapshots, as a full one does, objects that were not
// Replaced are deletable too, because their data is meant to be gone. A running backup holds objects in either case.
func (s *State) Deletable() []Destroyed {
	g, heldAfter := s.backup, s.heldAfter()
	return slices.DeleteFunc(s.Destroyed(), func(d Destroyed) bool {
		return d.Index > heldAfter || g.index != 0 && d.Index > g.index && (d.Replaced || d.Index > g.failed)
	})
}

func (s *State) recordBackup(c *metadatapb.RecordBackup) *metadatapb.Result {
	switch {
	case c.GetIndex() >= s.index:
		return invalid("a snapshot at index %d cannot be recorded at index %d", c.GetIndex(), s.index)
	case c.GetFailed():
		s.backup.failed = max(s.backup.failed, c.GetIndex())
	default:
		s.backup.index = max(s.backup.index, c.GetIndex())
	}
	return &metadatapb.Result{}
}
