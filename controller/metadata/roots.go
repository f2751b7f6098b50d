package metadata

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirmq/weir/internal/invariant"
)

// Root is a data object or manifest that streams refer to directly.
type Root struct {
	ID       ObjectID
	Size     uint64
	CRC      uint32
	Manifest bool
	Streams  int    // how many streams refer to it
	Tier     uint32 // 0 for an upload; merging a tier produces the next one
	Measured bool   // its extents have byte counts; only then can it be replaced
	Payload  uint64 // bytes of records and checkpoints that were live when it was written
	Purge    bool   // it holds data of a deleted topic, or much that a compaction has replaced
	// Compacted says that a compaction has replaced some of its records.
	Compacted bool
}

// Extent is a run of a stream's offsets in an object or, if Start equals End, a checkpoint at that offset.
type Extent struct {
	Stream       uint64
	LeaderEpoch  int32 // at Start; an extent in a manifest may continue into later epochs
	Start, End   int64
	MaxTimestamp int64
	Bytes        uint64
	Object       ObjectID
}

// IsCheckpoint reports whether x is a checkpoint.
func (x Extent) IsCheckpoint() bool { return x.Start == x.End }

// SortOffset orders the extents of one leader epoch: data by offset, then the checkpoint.
func (x Extent) SortOffset() int64 {
	if x.IsCheckpoint() {
		return math.MaxInt64
	}
	return x.Start
}

// Roots returns the live roots, oldest data first. Quarantine objects, which keep the corrupt WAL bytes of a hole, are
// not roots.
func (s *State) Roots() []Root {
	var roots []Root
	for _, id := range s.Objects() {
		if o := s.objects[id]; o.entries > 0 || o.order > 0 {
			roots = append(roots, o.root(id))
		}
	}
	slices.SortStableFunc(roots, func(a, b Root) int {
		return cmp.Or(cmp.Compare(s.objects[a.ID].order, s.objects[b.ID].order), cmp.Compare(a.ID.Epoch, b.ID.Epoch))
	})
	return roots
}

// Manifests returns the manifests that own other objects, sorted by id. It includes destroyed ones, which await
// deletion and which no stream refers to.
func (s *State) Manifests() []Root {
	var roots []Root
	for id, o := range s.objects {
		if o.manifest {
			roots = append(roots, o.root(id))
		}
	}
	slices.SortFunc(roots, func(a, b Root) int { return a.ID.Compare(b.ID) })
	return roots
}

// IsManifest reports whether id is one of Manifests.
func (s *State) IsManifest(id ObjectID) bool { return s.objects[id] != nil && s.objects[id].manifest }

// StreamCount returns the number of streams.
func (s *State) StreamCount() int { return s.streams.count }

// StreamIDs returns the ids of all streams in ascending order.
func (s *State) StreamIDs() []uint64 { return s.sortedStreams() }

// AppendExtents appends a stream's extents to dst, ordered by leader epoch and SortOffset, and returns its log start
// offset. For a stream that does not exist that offset is math.MaxInt64, as if everything were trimmed.
func (s *State) AppendExtents(dst []Extent, streamID uint64) (extents []Extent, logStart int64) {
	st := s.streams.get(streamID)
	if st == nil {
		return dst, math.MaxInt64
	}
	for _, r := range st.ranges {
		for _, x := range r.refs.all() {
			dst = append(dst, Extent{st.id, x.epoch, x.start, x.end, x.maxTimestamp, x.bytes, x.object})
		}
		if r.checkpointAt >= 0 {
			dst = append(dst, Extent{st.id, r.epoch, r.checkpointAt, r.checkpointAt, 0, r.checkpointBytes, r.checkpoint})
		}
	}
	return dst, st.logStart
}

func (o *object) root(id ObjectID) Root {
	return Root{
		ID: id, Size: o.size, CRC: o.crc, Manifest: o.manifest, Streams: o.live.len(), Tier: o.tier,
		Measured: o.order > 0, Payload: o.payload, Purge: o.purgeIndex > 0, Compacted: o.replaced,
	}
}

// eachObject calls visit once for every reference that st holds.
func (st *stream) eachObject(visit func(ObjectID)) {
	for _, r := range st.ranges {
		for _, x := range r.refs.all() {
			visit(x.object)
		}
		if r.checkpointAt >= 0 {
			visit(r.checkpoint)
		}
	}
	for _, h := range st.holes {
		if !h.quarantine.IsZero() {
			visit(h.quarantine)
		}
	}
}

// releaseObjects removes the references of a topic that is being deleted, in one pass over each object. It flags the
// objects, so that the merger rewrites shared ones promptly.
func (s *State) releaseObjects(t *topic, ms int64) {
	done := map[ObjectID]bool{}
	release := func(id ObjectID) {
		if done[id] {
			return
		}
		done[id] = true
		o := s.objects[id]
		invariant.Check(o != nil && o.destroyedIndex == 0, invariant.ObjectReferencedExists,
			"topic %s refers to object %s, which is not live", t.name, id)
		if s.level >= LevelStorage {
			o.purgeIndex = s.index
		}
		o.release(t.streams)
		if o.live.len() == 0 {
			o.destroyedIndex, o.destroyedMs = s.index, ms
			s.dead++
		}
	}
	for _, id := range t.streams {
		s.streams.get(id).eachObject(release)
	}
}

// release removes the references of the given streams, which are in ascending order. It visits only the part of o.live
// between the first and the last of them.
func (o *object) release(streams []uint64) {
	kept := o.countAt(streams[0])
	to := o.countAt(streams[len(streams)-1] + 1)
	for i := kept; i < to; i++ {
		x := o.live.at(i)
		_, released := slices.BinarySearch(streams, x.stream)
		if !released {
			o.live.set(kept, x)
			kept++
		}
	}
	o.live.remove(kept, to)
}

// countAt returns the index in o.live that a stream has, or would have.
func (o *object) countAt(stream uint64) int {
	return o.live.search(func(x streamCount) bool { return x.stream >= stream })
}

// raiseCount counts further references of a stream that already has one.
func (o *object) raiseCount(stream uint64, by uint32) {
	i := o.countAt(stream)
	o.live.set(i, streamCount{stream, o.live.at(i).count + by})
}

// addReference counts one reference. To keep o.live sorted, callers must go through streams in ascending order.
func (o *object) addReference(stream uint64) { countReference(&o.live, stream) }

func countReference(counts *countList, stream uint64) {
	last := counts.len() - 1
	if last >= 0 {
		x := counts.at(last)
		if x.stream == stream {
			counts.set(last, streamCount{stream, x.count + 1})
			return
		}
	}
	counts.add(streamCount{stream, 1})
}

// released reports whether o only awaits deletion after a merge, and has no stored response to a commit.
func (o *object) released() bool { return o.replaced && o.entries == 0 }

func (s *State) addObject(id ObjectID, o *object) {
	s.objects[id] = o
	s.countObject(o, 1)
}

func (s *State) removeObject(id ObjectID) {
	s.countObject(s.objects[id], -1)
	delete(s.objects, id)
}

func (s *State) countObject(o *object, delta int) {
	if o.destroyedIndex != 0 {
		s.dead += delta
	}
	if o.manifest {
		s.manifests += delta
	}
}
