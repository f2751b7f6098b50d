package metadata

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// This file applies the merges of broker/objects/merge. A copy rewrites the live data of its inputs into new objects.
// An index puts its inputs under a new manifest, an object that lists them and stands for them in the metadata. A prune
// replaces a manifest by a new version, and releases for deletion the objects below it that the new one does not list.

// replaceObjects moves every reference from the inputs to the outputs. The command need not list the references: an
// object only ever loses them, so outputs that were built from an earlier state hold everything that is still live.
func (s *State) replaceObjects(c *metadatapb.ReplaceObjects, ms int64) *metadatapb.Result {
	b := s.live(c.GetBroker(), c.GetEpoch())
	if b == nil {
		return s.notLive(c.GetBroker(), c.GetEpoch())
	}
	sequences := slices.Clone(c.GetDescendants())
	for _, out := range c.GetOutputs() {
		sequences = append(sequences, out.GetSeq())
	}
	slices.Sort(sequences)
	if !wellFormedReplace(c) || !rising(sequences, cmp.Compare) {
		return invalid("malformed ReplaceObjects command of kind %s", c.GetKind())
	}
	if !slices.ContainsFunc(sequences, func(seq uint64) bool { return !b.spent.has(seq) }) {
		return &metadatapb.Result{} // a retry
	}
	for _, seq := range sequences {
		if refused := fresh(b, seq); refused != nil {
			return refused
		}
	}
	if refused := s.checkReplaced(c); refused != nil {
		return refused
	}
	for _, seq := range sequences {
		b.spent = b.spent.add(seq)
	}
	s.carryLosses(c)
	s.swapObjects(c, ms)
	return &metadatapb.Result{}
}

func wellFormedReplace(c *metadatapb.ReplaceObjects) bool {
	inputs, outputs, nested := len(c.GetInputs()), len(c.GetOutputs()), len(c.GetDescendants())+len(c.GetReleased())
	switch c.GetKind() {
	case metadatapb.ReplaceKind_REPLACE_KIND_COPY:
		return inputs > 0 && outputs > 0 && nested == 0 && rising(c.GetOutputs(), func(a, b *metadatapb.MergedObject) int {
			return compareFirstExtent(a, b.GetFirstStream(), b.GetFirstEpoch(), b.GetFirstOffset())
		})
	case metadatapb.ReplaceKind_REPLACE_KIND_INDEX:
		return inputs > 0 && outputs == 1 && nested == 0
	case metadatapb.ReplaceKind_REPLACE_KIND_PRUNE:
		return inputs == 1 && outputs == 1
	}
	return false
}

func compareFirstExtent(out *metadatapb.MergedObject, stream uint64, epoch int32, offset int64) int {
	return cmp.Or(cmp.Compare(out.GetFirstStream(), stream), cmp.Compare(out.GetFirstEpoch(), epoch),
		cmp.Compare(out.GetFirstOffset(), offset))
}

// checkReplaced refuses a command that would put an object under two parents. A copy tolerates an input that is gone,
// since no reference moves from it. An index or a prune does not: deleting its manifest would later delete objects that
// another manifest owns.
func (s *State) checkReplaced(c *metadatapb.ReplaceObjects) *metadatapb.Result {
	copies := c.GetKind() == metadatapb.ReplaceKind_REPLACE_KIND_COPY
	prunes := c.GetKind() == metadatapb.ReplaceKind_REPLACE_KIND_PRUNE
	for _, p := range c.GetInputs() {
		switch o := s.objects[objectIDOf(p)]; {
		case o == nil || o.destroyedIndex != 0:
			if !copies {
				return refuse(metadatapb.Refusal_REFUSAL_STALE_INPUT, "object %s is no longer a live root", objectIDOf(p))
			}
		// Every input must have byte counts. A copy takes only data objects, and a prune only a manifest.
		case o.order == 0, copies && o.manifest, prunes && !o.manifest:
			return invalid("object %s cannot be an input of kind %s", objectIDOf(p), c.GetKind())
		}
	}
	seen := map[ObjectID]bool{}
	for _, p := range c.GetReleased() {
		id := objectIDOf(p.GetId())
		if !s.Untracked(id) || seen[id] {
			return invalid("object %s cannot be released from a manifest", id)
		}
		seen[id] = true
	}
	return nil
}

// swapObjects carries out a command that has passed every check.
func (s *State) swapObjects(c *metadatapb.ReplaceObjects, ms int64) {
	swap := objectSwap{cmd: c, inputs: map[ObjectID]bool{}}
	base := object{order: s.index, tier: c.GetTier(), manifest: c.GetKind() != metadatapb.ReplaceKind_REPLACE_KIND_COPY}
	affected := map[uint64]bool{}
	for _, p := range c.GetInputs() {
		id := objectIDOf(p)
		o := s.objects[id]
		if o == nil || o.destroyedIndex != 0 {
			continue
		}
		swap.inputs[id] = true
		base.order = min(base.order, o.order)
		// The input has data of a deleted topic that the merge did not remove, so the outputs still need a purge.
		if o.purgeIndex > c.GetPurgedIndex() {
			base.purgeIndex = s.index
			base.replaced = base.replaced || o.replaced && s.level >= LevelBoundedWork
		}
		for _, x := range o.live.all() {
			affected[x.stream] = true
		}
		s.removeObject(id)
		// The inputs of an index live on below their manifest, without a record. Other inputs await deletion.
		if c.GetKind() != metadatapb.ReplaceKind_REPLACE_KIND_INDEX {
			s.addObject(id, &object{size: o.size, replaced: true, destroyedIndex: s.index, destroyedMs: ms})
		}
	}
	for _, p := range c.GetReleased() {
		s.addObject(objectIDOf(p.GetId()), &object{
			size: p.GetSize(), manifest: p.GetSubtree(), replaced: true, destroyedIndex: s.index, destroyedMs: ms,
		})
	}
	for _, p := range c.GetOutputs() {
		o := base
		o.size, o.crc, o.payload = p.GetSize(), p.GetCrc(), p.GetPayload()
		swap.outputs = append(swap.outputs, &o)
	}
	for _, id := range slices.Sorted(maps.Keys(affected)) {
		for _, r := range s.streams.get(id).ranges {
			swap.moveReferences(id, r)
		}
	}
	for i, o := range swap.outputs {
		if o.live.len() == 0 {
			o.destroyedIndex, o.destroyedMs = s.index, ms
		}
		s.addObject(swap.outputID(i), o)
	}
}

// objectSwap maps references from the inputs of a ReplaceObjects to its outputs.
type objectSwap struct {
	cmd     *metadatapb.ReplaceObjects
	inputs  map[ObjectID]bool
	outputs []*object
}

func (w *objectSwap) outputID(i int) ObjectID {
	return ObjectID{Broker: w.cmd.GetBroker(), Epoch: w.cmd.GetEpoch(), Seq: w.cmd.GetOutputs()[i].GetSeq()}
}

// outputFor returns the output that holds an extent: the last one that does not begin after it. sortOffset is the
// extent's Extent.SortOffset.
func (w *objectSwap) outputFor(stream uint64, epoch int32, sortOffset int64) (ObjectID, *object) {
	i := sort.Search(len(w.outputs)-1, func(i int) bool {
		return compareFirstExtent(w.cmd.GetOutputs()[i+1], stream, epoch, sortOffset) > 0
	})
	return w.outputID(i), w.outputs[i]
}

// moveReferences points r at the outputs and joins references that become adjacent in one of them.
func (w *objectSwap) moveReferences(stream uint64, r *rng) {
	var out *object
	if r.checkpointAt >= 0 && w.inputs[r.checkpoint] {
		r.checkpoint, out = w.outputFor(stream, r.epoch, math.MaxInt64)
		out.addReference(stream)
	}
	old := r.refs.slice()
	first := slices.IndexFunc(old, func(x ref) bool { return w.inputs[x.object] })
	if first < 0 {
		return
	}
	refs := old[:first] // it never overtakes the loop
	for _, x := range old[first:] {
		if w.inputs[x.object] {
			x.object, out = w.outputFor(stream, x.epoch, x.start)
			if len(refs) > 0 && refs[len(refs)-1].join(x, out.manifest) {
				continue
			}
			out.addReference(stream)
		}
		refs = append(refs, x)
	}
	r.refs = listOf(refs...)
}

// join extends x by next if one reference can describe both. Only a reference to a manifest spans leader epochs.
func (x *ref) join(next ref, manifest bool) bool {
	if x.object != next.object || x.end != next.start || x.epoch != next.epoch && !manifest {
		return false
	}
	x.end, x.maxTimestamp, x.bytes = next.end, max(x.maxTimestamp, next.maxTimestamp), x.bytes+next.bytes
	return true
}
