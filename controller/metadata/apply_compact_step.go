package metadata

import (
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// This file applies one step of a compaction, which replaces some ranges of offsets and leaves the others in their
// objects (rule 52). A reference that reaches into such a range is split, so one object can hold several separate parts
// of a stream.

// CompactedDeadShare is the part of a data object, as a divisor, that a large step must replace to have the rest
// copied. It bounds both the dead bytes that a compaction leaves in shared objects, and the copies for each byte that
// it frees.
const CompactedDeadShare = 8

func isStep(e *metadatapb.CompactedStream) bool { return e.GetStep() != nil }

// wellFormedStep reports whether the ranges of e are in order, and its runs cover exactly those.
func wellFormedStep(e *metadatapb.CompactedStream) bool {
	runs, at := e.GetRuns(), int64(0)
	for _, x := range e.GetStep().GetRanges() {
		if x.GetStart() < at || x.GetEnd() <= x.GetStart() {
			return false
		}
		for at = x.GetStart(); at < x.GetEnd(); runs = runs[1:] {
			if len(runs) == 0 || runs[0].GetStart() != at {
				return false
			}
			at = runs[0].GetEnd()
		}
		if at != x.GetEnd() {
			return false
		}
	}
	return len(runs) == 0
}

// fitsStep reports whether each live run of e lies within one span of the range that it names, below the limit.
func (s *State) fitsStep(st *stream, e *metadatapb.CompactedStream) bool {
	limit := s.CompactionLimit(st.id)
	spans := s.Spans(st.id, limit)
	for _, run := range st.liveRuns(e) {
		for len(spans) > 0 && spans[0].End < run.GetEnd() {
			spans = spans[1:]
		}
		if len(spans) == 0 || spans[0].Start > max(run.GetStart(), st.logStart) ||
			st.containing(run.GetLeaderEpoch()) != st.containing(spans[0].LeaderEpoch) {
			return false
		}
	}
	return e.GetCleaned() <= limit
}

// replaceRanges carries out a step that mayCompact has allowed.
func (s *State) replaceRanges(st *stream, e *metadatapb.CompactedStream, outputs []ObjectID, ms int64) {
	for _, r := range st.ranges {
		r.refs.unshare() // a Clone may share the old list
	}
	st.dropTrimmedBytes(e.GetStep())
	runs := st.liveRuns(e)
	for _, x := range e.GetStep().GetRanges() {
		var refs []ref
		for ; len(runs) > 0 && runs[0].GetEnd() <= x.GetEnd(); runs = runs[1:] {
			refs = append(refs, compactedRef(runs[0], outputs))
		}
		if len(refs) == 0 { // the range was trimmed meanwhile
			continue
		}
		// retention.bytes adds up sizes from the newest end, and would delete early if such a sum were too high. So the first
		// split errs toward the older part, and the second takes exactly the replaced bytes from that.
		s.splitReference(st, x.GetEnd(), x.GetBytesBelow()+x.GetBytes())
		upToEnd := st.cutAt(x.GetEnd(), 0).earlierBytes
		s.splitReference(st, x.GetStart(), upToEnd-min(upToEnd, x.GetBytes()))
		s.replaceReferences(st, refs, e.GetStep().GetReclaimAtOnce(), ms)
	}
	cut := st.cutAt(e.GetCleaned(), e.GetStep().GetCleanBytes())
	st.compaction = Compaction{
		Version:    st.compaction.Version + 1,
		Cleaned:    e.GetCleaned(),
		CleanBytes: cut.earlierBytes + cut.leftBytes,
		Marks:      st.compaction.marksAfter(e, ms),
	}
}

// dropTrimmedBytes makes the stream's first reference begin at the log start offset. A split would otherwise count the
// trimmed bytes as those of newer records. If a trim or a merge has overtaken the step's count, the size becomes 0,
// which means unknown.
func (st *stream) dropTrimmedBytes(step *metadatapb.CompactionStep) {
	for _, r := range st.ranges {
		if r.refs.len() == 0 || r.refs.at(0).start >= st.logStart || len(step.GetRanges()) == 0 {
			continue
		}
		x := r.refs.at(0)
		x.start = st.logStart
		x.bytes = 0
		if step.GetLogStart() == st.logStart && step.GetFirstEnd() <= x.end {
			x.bytes = step.GetFirstBytes()
		}
		r.refs.set(0, x)
	}
}

// cut is the place of an offset among the references of a stream.
type cut struct {
	r            *rng   // nil unless the offset is inside a reference
	i            int    // of that reference in r.refs
	earlierBytes uint64 // of the references that end at or below the offset
	leftBytes    uint64 // the part of the reference's bytes that is below the offset
}

// cutAt finds an offset, below which the stream's owner has counted bytesBelow bytes.
func (st *stream) cutAt(offset int64, bytesBelow uint64) (c cut) {
	for _, r := range st.ranges {
		for i, x := range r.refs.all() {
			if x.end <= offset {
				c.earlierBytes += x.bytes
				continue
			}
			if x.start < offset {
				c.r = r
				c.i = i
				c.leftBytes = min(x.bytes, bytesBelow-min(bytesBelow, c.earlierBytes))
			}
			return c
		}
	}
	return c
}

// splitReference makes two references of the one that offset is inside of, if there is one.
func (s *State) splitReference(st *stream, offset int64, bytesBelow uint64) {
	c := st.cutAt(offset, bytesBelow)
	if c.r == nil {
		return
	}
	left, right := c.r.refs.at(c.i), c.r.refs.at(c.i)
	left.end = offset
	left.bytes = c.leftBytes
	right.start = offset
	right.bytes -= c.leftBytes
	c.r.refs.replace(c.i, c.i+1, left, right)
	s.objects[left.object].raiseCount(st.id, 1)
}

// replaceReferences puts consecutive new references in the place of those that cover the same offsets.
func (s *State) replaceReferences(st *stream, refs []ref, reclaimAtOnce bool, ms int64) {
	first, last := refs[0], refs[len(refs)-1]
	r := st.containing(first.epoch)
	for _, x := range refs {
		s.objects[x.object].addReference(st.id)
	}
	from := r.refAt(first.start)
	to := from
	for ; to < r.refs.len() && r.refs.at(to).end <= last.end; to++ {
		id := r.refs.at(to).object
		s.unref(id, st.id, ms)
		o := s.objects[id]
		o.replaced = true
		// The next step probably replaces more of an object that the stream continues in, so a copy would be wasted.
		continues := to+1 < r.refs.len() && r.refs.at(to+1).object == id
		worthCopying := r.refs.at(to).bytes >= o.payload/CompactedDeadShare && !continues
		if reclaimAtOnce && o.destroyedIndex == 0 && (o.manifest || worthCopying) {
			o.purgeIndex = s.index
		}
	}
	// A reference to a manifest may name an earlier leader epoch than its first record has. Merges sort by epoch, and
	// would put such a reference before the new ones.
	for i := to; i < r.refs.len() && r.refs.at(i).epoch < last.epoch; i++ {
		x := r.refs.at(i)
		if s.objects[x.object].manifest {
			x.epoch = last.epoch
			r.refs.set(i, x)
		}
	}
	r.refs.replace(from, to, refs...)
}
