package compaction

import (
	"math"
	"slices"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/stamp"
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
	t.correctLag(v, now)
}

// correctLag lets min.compaction.lag.ms count from the first sight of the uncompacted records, if one has a timestamp
// that the topic would refuse now. That record would otherwise keep all later ones uncompacted for the clock's error.
func (t *Tracker) correctLag(v *View, now stamp.Now) {
	fromWrongClock := func(x metadata.Extent) bool {
		return !x.IsCheckpoint() && x.End > max(v.Cleaned, t.waited) && x.MaxTimestamp-v.Now-stamp.SkewMs > v.AheadMaxMs
	}
	if t.future.End() <= t.waited && v.Settings.MinLagMs > 0 && slices.ContainsFunc(v.Extents, fromWrongClock) {
		t.future.Cover(now, v.Limit)
	}
	t.waitedAt = 0
	if end := t.future.End(); end > t.waited {
		seenAt := t.future.Correct(now, end-1, math.MaxInt64, end)
		t.waitedAt = seenAt + min(v.Settings.MinLagMs, math.MaxInt64-seenAt)
		if t.waitedAt <= v.Now {
			t.waited = end
		}
	}
	v.waited = t.waited
}
