package metadata

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// recordLoss applies the outcome of a check of one object; loss.go defines the terms. Nothing below a live root is ever
// deleted on purpose, so it records a loss only while the object's root is live (rule 59). A loss without extents says
// that the object is intact. A command without a loss drops what no longer matters from all records.
func (s *State) recordLoss(c *metadatapb.RecordLoss, ms int64) *metadatapb.Result {
	if c.GetLoss() == nil {
		for _, l := range slices.Clone(s.losses) {
			s.settleLoss(s.referenced(l), 0, ms)
		}
		return &metadatapb.Result{}
	}
	l, ok := lossOf(c.GetLoss())
	if !ok {
		return invalid("malformed RecordLoss command")
	}
	if _, live := s.Root(l.Root); !live && len(l.Extents) > 0 {
		return refuse(metadatapb.Refusal_REFUSAL_STALE_INPUT, "object %s is no longer a live root", l.Root)
	}
	l = s.referenced(l)
	if !s.losses.fits(l) {
		return refuse(metadatapb.Refusal_REFUSAL_FULL, "too many lost objects are recorded; repair or accept those first")
	}
	recorded := s.losses.of(l.Object)
	for i := range l.Extents {
		l.Extents[i].inheritRequest(recorded)
	}
	s.settleLoss(l, c.GetCheckedAfter(), ms)
	return &metadatapb.Result{}
}

// inheritRequest copies the operator's request for acceptance from the recorded extent that contains x, if there is
// one. If the loss has grown beyond that extent, the operator has not seen all of it and must ask again.
func (x *LostExtent) inheritRequest(recorded []LostExtent) {
	x.Operator, x.Requested = "", 0
	if i, found := slices.BinarySearchFunc(recorded, *x, CompareLost); found {
		if old := recorded[i]; old.Start <= x.Start && x.End <= old.End {
			x.Operator, x.Requested = old.Operator, old.Requested
		}
	}
}

// settleLoss gives up two kinds of extents of l, and records the rest as still lost (rule 60):
//   - checkpoints that a later one supersedes;
//   - extents whose acceptance was requested at or before checkedAfter, the log index at which the check began.
//
// Streams must still refer to every extent of l.
func (s *State) settleLoss(l Loss, checkedAfter uint64, ms int64) {
	var kept []LostExtent
	var counted *stream // the last stream whose stateLosses rose; each counts once
	for _, x := range l.Extents {
		st, needed := s.streams.get(x.Stream), !s.superseded(x)
		if needed && (x.Requested == 0 || x.Requested > checkedAfter) {
			kept = append(kept, x)
			continue
		}
		if needed && st != counted && s.HoldsState(x.Extent) {
			st.stateLosses++
			counted = st
		}
		if x.IsCheckpoint() {
			s.dropCheckpoint(st, x.LeaderEpoch, ms)
		} else {
			s.cutOut(st, x, ms)
		}
	}
	if len(kept) == 0 && len(l.Extents) > 0 {
		s.objects[l.Root].purgeIndex = s.index // the merger rewrites the rest of the root without the damage
	}
	l.Extents = kept
	s.losses.put(l)
}

func (s *State) dropCheckpoint(st *stream, epoch int32, ms int64) {
	r := st.find(epoch)
	s.unref(r.checkpoint, st.id, ms)
	r.checkpoint, r.checkpointAt, r.checkpointBytes, r.checkpointLost = ObjectID{}, -1, 0, true
}

// cutOut replaces offsets that lie within one reference by an accepted hole. The range's end does not move, so no
// offset is used again.
func (s *State) cutOut(st *stream, x LostExtent, ms int64) {
	r := st.ranges[slices.IndexFunc(st.ranges, func(r *rng) bool { return r.refAt(x.Start) < r.refs.len() })]
	i := r.refAt(x.Start)
	whole := r.refs.at(i)
	var rest []ref
	if x.Start > max(whole.start, st.logStart) {
		rest = append(rest, whole.part(whole.start, x.Start))
	}
	if x.End < whole.end {
		rest = append(rest, whole.part(x.End, whole.end))
	}
	r.refs.unshare() // a Clone may share the old list
	r.refs.replace(i, i+1, rest...)
	// Count the remaining parts before unref, which would otherwise destroy an object that is still in use.
	s.objects[whole.object].raiseCount(st.id, uint32(len(rest)))
	s.unref(whole.object, st.id, ms)
	st.addGap(&hole{
		epoch: r.epoch, wal: r.wal, from: x.Start, to: x.End, why: objectLost, accepted: true, operator: x.Operator,
	})
}

// part returns a part of x, with its share of the bytes as if all records had one size.
func (x ref) part(start, end int64) ref {
	x.bytes = uint64(float64(x.bytes) * float64(end-start) / float64(x.end-x.start))
	x.start, x.end = start, end
	return x
}

// addGap adds an accepted hole. It absorbs adjacent holes of the same epoch, reason and operator into h, to keep the
// list short: every read of the stream goes through its holes.
func (st *stream) addGap(h *hole) {
	st.holes = slices.DeleteFunc(st.holes, func(x *hole) bool {
		if x.epoch != h.epoch || x.why != h.why || x.operator != h.operator || x.to != h.from && x.from != h.to {
			return false
		}
		h.from, h.to = min(h.from, x.from), max(h.to, x.to)
		return true
	})
	at := slices.IndexFunc(st.holes, func(x *hole) bool { return x.from > h.from })
	if at < 0 {
		at = len(st.holes)
	}
	st.holes = slices.Insert(st.holes, at, h)
}

// carryLosses gives the losses below the inputs of a merge their new root, the manifest that replaces those inputs. It
// skips objects that the merge copies or releases: streams stop referring to them, so their records no longer matter.
func (s *State) carryLosses(c *metadatapb.ReplaceObjects) {
	if len(s.losses) == 0 || c.GetKind() == metadatapb.ReplaceKind_REPLACE_KIND_COPY {
		return
	}
	inputs, replaced := map[ObjectID]bool{}, map[ObjectID]bool{}
	for _, p := range c.GetInputs() {
		inputs[objectIDOf(p)] = true
		replaced[objectIDOf(p)] = c.GetKind() == metadatapb.ReplaceKind_REPLACE_KIND_PRUNE
	}
	for _, p := range c.GetReleased() {
		replaced[objectIDOf(p.GetId())] = true
	}
	for _, l := range slices.Clone(s.losses) {
		if inputs[l.Root] && !replaced[l.Object] {
			l = s.referenced(l) // the manifest may also hold what has replaced a part of the loss
			l.Root = ObjectID{Broker: c.GetBroker(), Epoch: c.GetEpoch(), Seq: c.GetOutputs()[0].GetSeq()}
			s.losses.put(l)
		}
	}
}
