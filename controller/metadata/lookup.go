package metadata

import (
	"cmp"
	"slices"
	"sort"
	"uuid"
)

// Covering returns the object that holds offset of a stream, or else the first object above it. It looks at
// offsets from the log start offset on. ok is false if the stream has no object at or above offset. The cost
// is logarithmic.
func (s *State) Covering(streamID uint64, offset int64) (c Coverage, ok bool) {
	st := s.streams.get(streamID)
	if st == nil {
		return Coverage{}, false
	}
	offset = max(offset, st.logStart)
	i := sort.Search(len(st.ranges), func(i int) bool {
		return st.ranges[i].end == Open || st.ranges[i].end > offset
	})
	for ; i < len(st.ranges); i++ {
		r := st.ranges[i]
		j := r.refAt(offset)
		if j < r.refs.len() {
			return s.coverage(r.refs.at(j)), true
		}
	}
	return Coverage{}, false
}

func (s *State) coverage(x ref) Coverage {
	o := s.objects[x.object]
	return Coverage{
		Start: x.start, End: x.end, LeaderEpoch: x.epoch, MaxTimestamp: x.maxTimestamp,
		Object: x.object, Size: o.size, CRC: o.crc, Bytes: x.bytes, Manifest: o.manifest,
	}
}

// Coverages returns the parts of a stream that lie in objects, from the one that holds offset, in order, at
// most limit of them.
func (s *State) Coverages(streamID uint64, offset int64, limit int) []Coverage {
	var list []Coverage
	for len(list) < limit {
		c, ok := s.Covering(streamID, offset)
		if !ok {
			break
		}
		list = append(list, c)
		offset = c.End
	}
	return list
}

// Object returns a live object's size in bytes and CRC.
func (s *State) Object(id ObjectID) (size uint64, crc uint32, ok bool) {
	o := s.objects[id]
	if o == nil || o.destroyedIndex != 0 {
		return 0, 0, false
	}
	return o.size, o.crc, true
}

// Objects returns the live objects by id: what the store must hold, with the descendants of those that are manifests.
func (s *State) Objects() []ObjectID {
	list := make([]ObjectID, 0, len(s.objects)-s.dead)
	for id, o := range s.objects {
		if o.destroyedIndex == 0 {
			list = append(list, id)
		}
	}
	slices.SortFunc(list, ObjectID.Compare)
	return list
}

// Garbage reports whether the bytes at a key may be deleted because nothing refers to them and nothing ever
// will (rule 34). An object that was live once is never garbage: Destroyed names it until it is forgotten;
// after that its key is garbage as any other.
//
// While any manifest exists the state alone cannot tell, and Garbage reports false; see Untracked.
func (s *State) Garbage(id ObjectID) bool { return s.manifests == 0 && s.Untracked(id) }

// Untracked reports whether the state has no record of a key and no commit can add one. Such a key is garbage
// unless it descends from one of the Manifests of this same state.
func (s *State) Untracked(id ObjectID) bool {
	if s.objects[id] != nil {
		return false
	}
	if s.fenced(id.Broker, id.Epoch) {
		return true
	}
	b := s.live(id.Broker, id.Epoch)
	return b != nil && (id.Seq < b.low || b.spent.has(id.Seq)) // a spent key is judged, and takes nothing again
}

// Settled reports whether the state has the outcome of an object's commit. If not, a later state may refer to it.
func (s *State) Settled(id ObjectID) bool { return s.objects[id] != nil || s.Untracked(id) }

// Destroyed returns the destroyed objects in the order in which they were destroyed.
func (s *State) Destroyed() []Destroyed {
	list := make([]Destroyed, 0, s.dead)
	for id, o := range s.objects {
		if o.destroyedIndex != 0 {
			list = append(list, Destroyed{
				ID: id, Index: o.destroyedIndex, WallMs: o.destroyedMs,
				Size: o.size, Manifest: o.manifest, Replaced: o.replaced,
			})
		}
	}
	slices.SortFunc(list, func(a, b Destroyed) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), a.ID.Compare(b.ID))
	})
	return list
}

// OpenOn returns the open ranges of a WAL by stream: all of them have to be sealed when it is recovered,
// whether or not the scan finds them.
func (s *State) OpenOn(id uuid.UUID) []OwedRange {
	w := s.wals[id]
	if w == nil || w.open == 0 {
		return nil
	}
	list := make([]OwedRange, 0, w.open)
	for _, sid := range w.sortedStreams() {
		st := s.streams.get(sid)
		if r := st.last(); r.end == Open && r.wal == id {
			list = append(list, OwedRange{Stream: sid, LeaderEpoch: r.epoch, From: st.frontier(r), To: Open})
		}
	}
	return list
}

// Owed returns what closed ranges a WAL still owes, by stream and offset.
func (s *State) Owed(id uuid.UUID) []OwedRange {
	w := s.wals[id]
	if w == nil {
		return nil
	}
	var list []OwedRange
	for _, sid := range w.sortedUnsettled() {
		st := s.streams.get(sid)
		for _, r := range st.ranges {
			if from := st.frontier(r); r.wal == id && r.end != Open && from < r.end {
				list = append(list, OwedRange{Stream: sid, LeaderEpoch: r.epoch, From: from, To: r.end})
			}
		}
	}
	return list
}

// MaxOwedRanges is how many closed ranges of a stream may be owed when a move of it begins: each is read from a WAL of
// its own (rule 27). What brokers leave that die comes on top.
const MaxOwedRanges = 16

// OwedRanges counts the closed ranges of a stream that are not uploaded to their ends.
func (s *State) OwedRanges(streamID uint64) (n int) {
	st := s.streams.get(streamID)
	if st == nil {
		return 0
	}
	for _, r := range st.ranges {
		if r.end != Open && st.frontier(r) < r.end {
			n++
		}
	}
	return n
}
