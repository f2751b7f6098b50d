package merge

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata"
)

// streamsPerRound is how many streams of known roots a round may visit on average.
const streamsPerRound = 4096

// surveyor keeps the usage (live bytes and runs) of each root up to date for the policy. It surveys a new root at once.
// With many streams it surveys the others only every few rounds, so that idle partitions do not make a round more
// expensive. Until then their live bytes are overestimated, which only delays reclaiming them.
type surveyor struct {
	usages usages
	index  uint64 // of the metadata at the last complete survey
	credit int    // how many streams the rounds since then were allowed to visit
	stale  bool   // a complete survey is still due, even if the metadata does not change again
}

func (v *surveyor) update(meta metadata.Service, c candidates, smallRunBytes uint64) {
	if c.index == v.index {
		return
	}
	references := 0
	for _, r := range c.roots {
		references += r.Streams
	}
	v.credit += streamsPerRound
	v.stale = v.credit < min(references, c.streams)
	if !v.stale {
		*v = surveyor{usages: survey(meta, c.roots, c.roots, smallRunBytes), index: c.index}
		return
	}
	added := slices.DeleteFunc(slices.Clone(c.roots), func(r metadata.Root) bool { return v.usages[r.ID] != nil })
	next := survey(meta, c.roots, added, smallRunBytes)
	for _, r := range c.roots {
		if known := v.usages[r.ID]; known != nil {
			next[r.ID] = known
		}
	}
	v.usages = next
}
