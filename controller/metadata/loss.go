package metadata

import (
	"slices"
)

// This file answers questions about objects that the store has lost. A root is an object that streams refer to
// directly, and a manifest is an object that lists others, so a lost object is either a root or lies below one. An
// extent is a run of a stream's offsets in an object, or a checkpoint: the partition's producer and transaction state
// at an offset. An operator accepts a loss to give the data up, which turns its offsets into a hole that readers skip.

// Loss is a missing or corrupt object whose loss no operator has accepted. Streams keep their references to it, so
// putting the object back is all that a repair takes (rule 59).
type Loss struct {
	Object   ObjectID
	Root     ObjectID // Object itself, or the manifest that streams reach it through
	Size     uint64
	Manifest bool
	Missing  bool         // otherwise it is corrupt
	Extents  []LostExtent // by stream
}

// LostExtent is an unreadable run of offsets, or an unreadable checkpoint. Only the stream, leader epoch and offsets of
// its Extent are set.
type LostExtent struct {
	Extent
	// Operator is who asked to accept the loss, and Requested is the log index of that request, or 0 if there is none.
	Operator  string
	Requested uint64
}

// objectLost is the reason of the holes that accepting a Loss leaves.
const objectLost = "their object was missing or corrupt"

// OfObject reports whether h is the accepted loss of an object, which says nothing about h's WAL.
func (h Hole) OfObject() bool { return h.Why == objectLost }

// Losses returns the recorded losses that still matter, sorted by object. It leaves out the extents that were trimmed,
// compacted, copied or superseded after they were recorded.
func (s *State) Losses() (list []Loss) {
	for _, l := range s.losses {
		l = s.Current(l)
		if len(l.Extents) > 0 {
			list = append(list, l)
		}
	}
	return list
}

// HasLoss reports whether a loss of the object is recorded.
func (s *State) HasLoss(id ObjectID) bool {
	_, found := s.losses.find(id)
	return found
}

// Current returns l with only those parts of its extents that streams need.
func (s *State) Current(l Loss) Loss {
	l = s.referenced(l)
	l.Extents = slices.DeleteFunc(l.Extents, s.superseded)
	return l
}

// LossesOutdated reports whether a RecordLoss would drop a record, or release a superseded checkpoint.
func (s *State) LossesOutdated() bool {
	return slices.ContainsFunc(s.losses, func(l Loss) bool {
		extents := s.referenced(l).Extents
		return len(extents) == 0 || slices.ContainsFunc(extents, s.superseded)
	})
}

// referenced returns l with a new list of the parts of its extents for which streams refer to its root.
func (s *State) referenced(l Loss) Loss {
	var parts []LostExtent
	for _, x := range l.Extents {
		if st := s.streams.get(x.Stream); st != nil {
			parts = st.appendReferenced(parts, l.Root, x)
		}
	}
	l.Extents = parts
	return l
}

// appendReferenced appends a part of x for each reference to root that it overlaps.
func (st *stream) appendReferenced(parts []LostExtent, root ObjectID, x LostExtent) []LostExtent {
	if x.IsCheckpoint() {
		if r := st.find(x.LeaderEpoch); r != nil && r.checkpoint == root && r.checkpointAt == x.Start {
			parts = append(parts, x)
		}
		return parts
	}
	from := max(x.Start, st.logStart)
	for _, r := range st.ranges {
		for i := r.refAt(from); from < x.End && i < r.refs.len() && r.refs.at(i).start < x.End; i++ {
			if r.refs.at(i).object == root {
				part := x
				part.Start, part.End = max(from, r.refs.at(i).start), min(x.End, r.refs.at(i).end)
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// refAt returns the index of the first reference that ends past offset.
func (r *rng) refAt(offset int64) int {
	return r.refs.search(func(x ref) bool { return x.end > offset })
}

// superseded reports whether x is a checkpoint that a later one has made unnecessary. Its stream must still refer to x.
func (s *State) superseded(x LostExtent) bool {
	st := s.streams.get(x.Stream)
	return x.IsCheckpoint() && st.superseded(slices.Index(st.ranges, st.find(x.LeaderEpoch)))
}

// superseded reports whether the checkpoint of range i is unnecessary: a later range has a checkpoint, and no range
// from i up to that one has records pending upload.
func (st *stream) superseded(i int) bool {
	for ; i+1 < len(st.ranges) && st.frontier(st.ranges[i]) >= st.ranges[i].end; i++ {
		if st.ranges[i+1].checkpointAt >= 0 {
			return true
		}
	}
	return false
}

func (r *rng) lacksCheckpoint() bool { return r.checkpointLost && r.checkpointAt < 0 }

// StateLost reports whether a stream has lost a checkpoint that no later one supersedes. Its state then has to be
// rebuilt without that checkpoint, although records below it may already have been trimmed.
func (s *State) StateLost(streamID uint64) bool {
	st := s.streams.get(streamID)
	if st == nil {
		return false
	}
	for i, r := range st.ranges {
		if r.lacksCheckpoint() && !st.superseded(i) {
			return true
		}
	}
	return false
}

// StateLosses counts the accepted losses that took away a checkpoint or records that the stream's state is rebuilt
// from.
func (s *State) StateLosses(streamID uint64) uint32 {
	if st := s.streams.get(streamID); st != nil {
		return st.stateLosses
	}
	return 0
}

// HoldsState reports whether x is needed to rebuild its stream's state: it is a checkpoint, or has records above
// TrimLimit. x must be an extent of a loss that Current has returned.
func (s *State) HoldsState(x Extent) bool {
	return x.IsCheckpoint() || x.End > s.TrimLimit(x.Stream)
}

// Root returns a live object that streams refer to directly.
func (s *State) Root(id ObjectID) (Root, bool) {
	o := s.objects[id]
	if o == nil || o.destroyedIndex != 0 {
		return Root{}, false
	}
	return o.root(id), true
}

// ExtentsIn returns the live extents of a root, sorted by stream and without trimmed offsets.
func (s *State) ExtentsIn(root ObjectID) (list []Extent) {
	o := s.objects[root]
	if o == nil {
		return nil
	}
	var extents []Extent
	for _, use := range o.live.all() {
		var logStart int64
		extents, logStart = s.AppendExtents(extents[:0], use.stream)
		for _, x := range extents {
			if x.Object != root {
				continue
			}
			if !x.IsCheckpoint() {
				x.Start = max(x.Start, logStart)
			}
			list = append(list, x)
		}
	}
	return list
}
