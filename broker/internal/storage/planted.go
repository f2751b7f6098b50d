package storage

import (
	"github.com/weirmq/weir/internal/mutant"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/stream"
)

// What planted bugs do that is more than a wrong condition. None of it is there without them.

// seizesRing tells whether this broker goes on in a ring of its last run that another one recovers by now: nobody has
// the lock on this node's data, and metadata is not asked (rule 5).
func (own *Storage) seizesRing(w metadata.WAL) bool {
	return mutant.On(mutant.RingByLock) && w.Broker == own.member.NodeID && w.Held &&
		w.Holder != own.member.NodeID && !w.OfObjects()
}

// unlessSeized returns the ranges to seal after a start: none of a ring that was seized, for that would be a word to
// metadata.
func (own *Storage) unlessSeized(ranges []stream.RangeInfo) []stream.RangeInfo {
	own.meta.Read(func(s *metadata.State) {
		if w, ok := s.WAL(metadata.UUID(own.WALID)); ok && own.seizesRing(w) {
			ranges = nil
		}
	})
	return ranges
}
