package metadata

import (
	"encoding/binary"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// References dominate a snapshot, so format 3 stores them as deltas and derives the objects' reference counts.

// packedFields is how many numbers encode one reference, each as a sint64 of Protocol Buffers. In order, they are:
//   - its start, less the end of the previous reference (or less the range's start, for the first);
//   - its length;
//   - its maximum timestamp, less that of the previous reference;
//   - its object's ordinal, which is the position in the snapshot's list of objects;
//   - its bytes;
//   - its leader epoch, less that of the range.
const packedFields = 6

func ordinalsOf(ids []ObjectID) map[ObjectID]int {
	ordinals := make(map[ObjectID]int, len(ids))
	for i, id := range ids {
		ordinals[id] = i
	}
	return ordinals
}

// pack fills in the format 3 fields of p. It appends to p.PackedObjects.
func (r *rng) pack(p *metadatapb.RangeState, ordinals map[ObjectID]int) {
	p.CheckpointBytes, p.Folded, p.CheckpointLost = r.checkpointBytes, r.folded, r.checkpointLost
	prev := ref{end: r.start}
	for _, x := range r.refs.all() {
		for _, field := range [packedFields]int64{
			x.start - prev.end, x.end - x.start, x.maxTimestamp - prev.maxTimestamp,
			int64(ordinals[x.object]), int64(x.bytes), int64(x.epoch - r.epoch),
		} {
			p.PackedObjects = binary.AppendVarint(p.PackedObjects, field)
		}
		prev = x
	}
}

// unpack reverses pack and reports whether p is well formed. It consumes p, and reuses the memory of scratch.
func (r *rng) unpack(p *metadatapb.RangeState, objects []*metadatapb.ObjectState, scratch *[]ref) bool {
	r.checkpointBytes, r.folded, r.checkpointLost = p.GetCheckpointBytes(), p.GetFolded(), p.GetCheckpointLost()
	if r.refs.len() > 0 || r.epoch+r.folded < r.epoch {
		return false
	}
	refs := (*scratch)[:0]
	prev := ref{end: r.start}
	for rest := p.GetPackedObjects(); len(rest) > 0; {
		var f [packedFields]int64
		for i := range f {
			field, n := binary.Varint(rest)
			if n <= 0 {
				return false
			}
			f[i] = field
			rest = rest[n:]
		}
		gap, length, timestamp, ordinal, bytes, epoch := f[0], f[1], f[2], f[3], f[4], f[5]
		if ordinal < 0 || ordinal >= int64(len(objects)) || epoch < 0 || epoch > int64(r.folded) {
			return false
		}
		prev = ref{
			start: prev.end + gap, end: prev.end + gap + length, maxTimestamp: prev.maxTimestamp + timestamp,
			object: objectIDOf(objects[ordinal].GetId()), bytes: uint64(bytes), epoch: r.epoch + int32(epoch),
		}
		refs = append(refs, prev)
	}
	r.refs = listOf(refs...)
	*scratch = refs
	p.PackedObjects = nil // the message shrinks as the state grows
	return true
}

// importPacked adds the format 3 fields to the streams and objects that have been imported.
func (s *State) importPacked(p *metadatapb.Snapshot) bool {
	if s.level < LevelStorage {
		return true
	}
	for _, x := range p.GetObjects() {
		o := s.objects[objectIDOf(x.GetId())]
		o.order, o.payload, o.tier = x.GetOrder(), x.GetPayload(), x.GetTier()
		o.manifest, o.replaced, o.purgeIndex = x.GetManifest(), x.GetReplaced(), x.GetPurgeIndex()
		if o.manifest {
			s.manifests++
		}
	}
	var scratch []ref
	for _, x := range p.GetStreams() {
		st := s.streams.get(x.GetId())
		for i, r := range st.ranges {
			if !r.unpack(x.GetRanges()[i], p.GetObjects(), &scratch) {
				return false
			}
		}
		st.eachObject(func(id ObjectID) {
			if o := s.objects[id]; o != nil { // Check reports a missing one
				o.addReference(st.id)
			}
		})
	}
	return true
}
