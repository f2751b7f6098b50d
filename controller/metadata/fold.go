package metadata

import (
	"slices"
	"sort"

	"github.com/weirmq/weir/internal/probe"
)

// Every move or restart adds a range to a stream, and each range pins a checkpoint and a WAL record. Folding joins old
// ranges that are wholly in objects into the first of them.
const (
	foldAbove    = 8 // ranges that a stream may have before any is folded
	keptUnfolded = 4 // newest ranges that are never folded
)

// containing returns the range of a leader epoch or the one that it was folded into, or nil.
func (st *stream) containing(epoch int32) *rng {
	i := sort.Search(len(st.ranges), func(i int) bool { return st.ranges[i].epoch+st.ranges[i].folded >= epoch })
	if i == len(st.ranges) || st.ranges[i].epoch > epoch {
		return nil
	}
	return st.ranges[i]
}

// foldable reports whether r is closed, fully committed and free of holes.
func (st *stream) foldable(r *rng) bool {
	return r.committed == r.end && !slices.ContainsFunc(st.holes, func(h *hole) bool { return h.epoch == r.epoch })
}

// foldRanges folds each run of old foldable ranges that is followed by a range with a checkpoint (a stored copy of the
// partition's state). That checkpoint supersedes those of the run, so no later range needs them to rebuild its state.
func (s *State) foldRanges(st *stream, ms int64) {
	if s.level < LevelStorage || len(st.ranges) <= foldAbove {
		return
	}
	for end := len(st.ranges) - keptUnfolded; end > 1; end-- {
		if st.ranges[end].checkpointAt < 0 {
			continue
		}
		first := end
		for first > 0 && st.foldable(st.ranges[first-1]) && st.ranges[first-1].end == st.ranges[first].start {
			first--
		}
		if end-first > 1 {
			s.foldRun(st, st.ranges[first:end], ms)
			st.ranges = slices.Delete(st.ranges, first+1, end)
			end = first
		}
	}
}

// foldRun makes the first range of run cover all of it, and drops the run's checkpoints. The caller removes the other
// ranges from the stream.
func (s *State) foldRun(st *stream, run []*rng, ms int64) {
	probe.Hit(probe.MetadataFolded)
	var refs []ref
	for i, r := range run {
		for _, x := range r.refs.all() {
			// If join succeeds, it has extended the previous reference over x, so the object has one reference fewer.
			if len(refs) > 0 && s.IsManifest(x.object) && refs[len(refs)-1].join(x, true) {
				s.unref(x.object, st.id, ms)
			} else {
				refs = append(refs, x)
			}
		}
		if r.checkpointAt >= 0 {
			s.unref(r.checkpoint, st.id, ms)
		}
		if i > 0 {
			s.detachRange(st, r)
		}
	}
	r, last := run[0], run[len(run)-1]
	r.refs, r.end, r.committed, r.folded = listOf(refs...), last.end, last.end, last.epoch+last.folded-r.epoch
	r.checkpoint, r.checkpointAt, r.checkpointBytes = ObjectID{}, -1, 0
}
