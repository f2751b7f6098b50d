package metadata

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// compactStreams replaces parts of each stream by compacted runs (rule 52). It skips the streams whose compaction is
// out of date, and the result does not say which: the proposer reads the outcome from the state.
func (s *State) compactStreams(c *metadatapb.CompactStreams, ms int64) *metadatapb.Result {
	b := s.live(c.GetBroker(), c.GetEpoch())
	if b == nil {
		return s.notLive(c.GetBroker(), c.GetEpoch())
	}
	if !wellFormedCompaction(c) {
		return invalid("malformed CompactStreams command")
	}
	unspent := func(p *metadatapb.MergedObject) bool { return !b.spent.has(p.GetSeq()) }
	// Steps that remove nothing have no output. The versions of their streams keep a retry from being applied.
	if len(c.GetOutputs()) > 0 && !slices.ContainsFunc(c.GetOutputs(), unspent) {
		return &metadatapb.Result{} // a retry
	}
	for _, p := range c.GetOutputs() {
		if refused := fresh(b, p.GetSeq()); refused != nil {
			return refused
		}
	}
	var outputs []ObjectID
	for _, p := range c.GetOutputs() {
		id := ObjectID{Broker: b.id, Epoch: b.epoch, Seq: p.GetSeq()}
		b.spent, outputs = b.spent.add(id.Seq), append(outputs, id)
		s.addObject(id, &object{size: p.GetSize(), crc: p.GetCrc(), payload: p.GetPayload(), order: s.index})
	}
	for _, e := range c.GetStreams() {
		switch st := s.streams.get(e.GetStream()); {
		case st == nil || !s.mayCompact(st, e):
		case isStep(e):
			s.replaceRanges(st, e, outputs, ms)
		default:
			s.replacePrefix(st, e, outputs, ms)
		}
	}
	for _, id := range outputs {
		if o := s.objects[id]; o.live.len() == 0 { // all of its runs were skipped or already trimmed
			o.destroyedIndex, o.destroyedMs = s.index, ms
			s.dead++
		}
	}
	return &metadatapb.Result{}
}

func wellFormedCompaction(c *metadatapb.CompactStreams) bool {
	for _, e := range c.GetStreams() {
		var end int64
		for _, run := range e.GetRuns() {
			if run.GetStart() < end || run.GetEnd() <= run.GetStart() || int64(run.GetOutput()) >= int64(len(c.GetOutputs())) {
				return false
			}
			end = run.GetEnd()
		}
		if isStep(e) && !wellFormedStep(e) || !isStep(e) && (end == 0 || e.GetCleaned() > end) {
			return false
		}
	}
	return len(c.GetStreams()) > 0 &&
		rising(c.GetOutputs(), func(a, b *metadatapb.MergedObject) int { return cmp.Compare(a.GetSeq(), b.GetSeq()) }) &&
		rising(c.GetStreams(), func(a, b *metadatapb.CompactedStream) int {
			return cmp.Compare(a.GetStream(), b.GetStream())
		})
}

// liveRuns returns the runs of e that end above the log start offset.
func (st *stream) liveRuns(e *metadatapb.CompactedStream) []*metadatapb.CompactedRun {
	runs := e.GetRuns()
	for len(runs) > 0 && runs[0].GetEnd() <= st.logStart {
		runs = runs[1:]
	}
	return runs
}

// mayCompact reports whether e comes from the current owner, settings and compaction state, and whether its runs cover
// exactly the offsets that they would replace.
func (s *State) mayCompact(st *stream, e *metadatapb.CompactedStream) bool {
	t, last, runs := s.topics[st.topic], st.last(), st.liveRuns(e)
	//guard:refuse GetLeaderEpoch owns
	if t.deleting || t.configVersion != e.GetConfigVersion() || last.epoch != e.GetLeaderEpoch() ||
		!s.wals[last.wal].owns(last) || st.compaction.Version != e.GetVersion() ||
		e.GetCleaned() < st.compaction.Cleaned {
		return false
	}
	if version := e.GetSettingsVersion(); version != 0 && version != s.SettingsVersion() {
		return false
	}
	if isStep(e) {
		return s.fitsStep(st, e)
	}
	if len(runs) == 0 {
		return false
	}
	to := runs[len(runs)-1].GetEnd()
	if to > s.CompactionLimit(st.id) {
		return false
	}
	// The runs must cover each span (a stretch of one range without holes) from its start to its end, in order.
	for _, span := range s.Spans(st.id, to) {
		r := st.containing(span.LeaderEpoch)
		for at := span.Start; at < span.End; at, runs = runs[0].GetEnd(), runs[1:] {
			if len(runs) == 0 || max(runs[0].GetStart(), st.logStart) != at || runs[0].GetEnd() > span.End ||
				st.containing(runs[0].GetLeaderEpoch()) != r {
				return false
			}
		}
	}
	return len(runs) == 0
}

func compactedRef(run *metadatapb.CompactedRun, outputs []ObjectID) ref {
	return ref{
		start: run.GetStart(), end: run.GetEnd(), maxTimestamp: run.GetMaxTimestamp(),
		object: outputs[run.GetOutput()], bytes: run.GetBytes(), epoch: run.GetLeaderEpoch(),
	}
}

// replacePrefix carries out a compaction without steps that mayCompact has allowed.
func (s *State) replacePrefix(st *stream, e *metadatapb.CompactedStream, outputs []ObjectID, ms int64) {
	runs := st.liveRuns(e)
	// unaccounted is the bytes that the compaction read, less those of the references dropped so far.
	to, unaccounted := runs[len(runs)-1].GetEnd(), e.GetReadBytes()
	next := Compaction{Version: st.compaction.Version + 1, Cleaned: e.GetCleaned(), Marks: st.compaction.marksAfter(e, ms)}
	for _, r := range st.ranges {
		var refs []ref // a Clone may share the old slice
		for ; len(runs) > 0 && st.containing(runs[0].GetLeaderEpoch()) == r; runs = runs[1:] {
			x := compactedRef(runs[0], outputs)
			s.objects[x.object].addReference(st.id)
			refs, next.CleanBytes = append(refs, x), next.CleanBytes+x.bytes
		}
		for _, x := range r.refs.all() {
			// What was trimmed from a reference is unknown. Sizes err low, so that retention.bytes never deletes early.
			if x.start < st.logStart {
				x.bytes = 0
			}
			if x.end <= to {
				unaccounted -= min(unaccounted, x.bytes)
				s.unref(x.object, st.id, ms)
				s.objects[x.object].replaced = true // also if a checkpoint keeps it alive a little longer
				continue
			}
			if x.start < to { // the compaction ends inside x, and read the remaining bytes from it
				x.start, x.bytes = to, x.bytes-min(x.bytes, unaccounted)
			}
			refs = append(refs, x)
		}
		r.refs = listOf(refs...)
	}
	st.compaction = next
}

// marksAfter returns the tombstone marks that remain after e, which is applied at wall time ms. If e kept new
// tombstones, they get a mark that is no older than the others; it replaces the last mark if the list is full.
func (c Compaction) marksAfter(e *metadatapb.CompactedStream, ms int64) (marks []TombstoneMark) {
	for _, m := range c.Marks {
		if m.End > e.GetTombstoneHorizon() {
			marks, ms = append(marks, m), max(ms, m.WallMs)
		}
	}
	if e.GetNewTombstones() {
		marks = append(marks[:min(len(marks), maxTombstoneMarks-1)], TombstoneMark{End: e.GetCleaned(), WallMs: ms})
	}
	return marks
}
