package compaction

import (
	"slices"

	"github.com/weirmq/weir/internal/stamp"
	"github.com/weirmq/weir/metadata"
)

// CorrectStamps lowers the times of v's tombstone marks that a wall clock has stamped while it was ahead, so that their
// tombstones do not wait for that clock's error too. Call it for every View, before Plan and NextCheck.
func (t *Tracker) CorrectStamps(v *View, now stamp.Now) {
	v.Now = now.Wall // the corrections hold for this reading only
	t.seenAt = min(t.seenAt, v.Now)
	var marksSeen map[metadata.TombstoneMark]stamp.Seen
	if len(v.Marks) > 0 {
		marksSeen = make(map[metadata.TombstoneMark]stamp.Seen, len(v.Marks))
	}
	v.Marks = slices.Clone(v.Marks) // they belong to the metadata
	for i, m := range v.Marks {
		seen := t.marksSeen[m]
		v.Marks[i].WallMs = now.Correct(m.WallMs, &seen)
		marksSeen[m] = seen
	}
	t.marksSeen = marksSeen
}
