package metadata

import "slices"

// This file lets Rebuild use the output of a compaction in place of objects that are gone.

// holds reports whether the stream's references cover [from, to). A compacted piece is used only where they do not,
// because its commit may have been rejected.
func (st *stream) holds(from, to int64) bool {
	for _, r := range st.ranges {
		for _, x := range r.refs.all() {
			if x.start <= from {
				from = max(from, x.end)
			}
		}
	}
	return from >= to
}

// foldUnder joins the ranges that a compacted piece spans into one (see fold.go), as the lost cluster did before it
// wrote the piece. It reports whether it folded any, which drops their checkpoints.
func (b *rebuild) foldUnder(st *stream, p Piece) bool {
	first := slices.Index(st.ranges, st.containing(p.LeaderEpoch))
	last := slices.IndexFunc(st.ranges, func(r *rng) bool { return r.end == Open || r.end >= p.End })
	if first < 0 || last <= first {
		return false
	}
	run := st.ranges[first : last+1]
	r, newest := run[0], run[len(run)-1]
	if slices.ContainsFunc(st.holes, func(h *hole) bool { return h.epoch >= r.epoch && h.epoch <= newest.epoch }) {
		return false
	}
	for _, later := range run[1:] {
		r.refs = listOf(append(r.refs.slice(), later.refs.slice()...)...)
	}
	r.end, r.committed, r.folded = newest.end, newest.committed, newest.epoch+newest.folded-r.epoch
	r.checkpoint, r.checkpointAt, r.checkpointBytes = ObjectID{}, -1, 0
	delete(b.pending, r) // only fully uploaded ranges are folded
	st.ranges = slices.Delete(st.ranges, first+1, last+1)
	return true
}

// attachCompacted attaches a compacted piece in place of the references that begin within it. Those have to give way,
// because a reference to a compacted run must reach to the run's end.
func (b *rebuild) attachCompacted(st *stream, p Piece) {
	r := b.rangeFor(st, p)
	if r == nil {
		return
	}
	from := max(p.Start, st.logStart)
	var refs []ref
	for _, x := range r.refs.all() {
		if max(x.start, st.logStart) >= from && x.start < p.End {
			x.start, x.bytes = p.End, 0
		}
		if x.start < x.end {
			refs = append(refs, x)
		}
	}
	r.refs = listOf(refs...)
	b.attach(st, p)
}

// sortEpochs raises the leader epoch of each reference to a manifest to that of the reference before it. The later part
// of a manifest that a compaction has cut names the epoch of the manifest's first record, and merges sort by epoch.
func (b *rebuild) sortEpochs(r *rng) {
	for i := 1; i < r.refs.len(); i++ {
		x := r.refs.at(i)
		if b.objects[x.object].manifest {
			x.epoch = max(x.epoch, r.refs.at(i-1).epoch)
			r.refs.set(i, x)
		}
	}
}
