package stream

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

// Open is the End of a range that is not closed.
const Open int64 = -1

// RangeInfo is what metadata says of one range in the recovered log. All ranges that metadata has on this log
// must be told: entries of any other are taken for deleted.
type RangeInfo struct {
	ID        ID
	Epoch     Epoch
	Start     int64
	End       int64 // exclusive; Open when it is not closed
	Committed int64 // its committed end; at least Start
	LogStart  int64 // of the stream
	// Checkpointed says that metadata refers to a committed checkpoint of this range: its opening state in
	// the log is discharged.
	Checkpointed bool
	// Hole is the lowest one of the range that metadata knows and the log may have something behind, nil if there is none.
	// Nothing is committed across it, whether or not the log can be read there by now.
	Hole *HoleError
}

// Recovered is what the log holds of one range.
type Recovered struct {
	ID    ID
	Epoch Epoch
	Start int64
	End   int64 // max of the scan's end and the committed end: where to close a range that is open
	// Hole is not nil when offsets of the range are lost or may be: it stays unopened, and what lies below
	// Hole.From is served and committed.
	Hole *HoleError
}

// Recover takes over what the log's scan found, before Start and before any append: for each range it skips
// what is committed, drops what lies beyond a sealed end, and checks that the rest tiles the offsets up to
// the end. The entries become readable from the log by position. The answers are in the order of stream
// and offset.
func (e *Engine) Recover(rec *wal.Recovery, ranges []RangeInfo) ([]Recovered, error) {
	ranges = slices.Clone(ranges)
	slices.SortFunc(ranges, func(a, b RangeInfo) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Epoch, b.Epoch))
	})
	scans := make(map[rangeKey]*scan, len(ranges))
	for _, info := range ranges {
		key := rangeKey{info.ID, info.Epoch}
		if scans[key] != nil || info.Committed < info.Start || info.End != Open && info.End < info.Committed {
			return nil, fmt.Errorf("%w: range of stream %d epoch %d: start %d, committed %d, end %d, or listed twice",
				ErrStuck, info.ID, info.Epoch, info.Start, info.Committed, info.End)
		}
		scans[key] = newScan(info)
	}
	kept := takeAll(rec.Entries, scans)
	for i := range rec.Damage {
		d := &rec.Damage[i]
		for j := range d.Lost {
			if s := scans[rangeKey{d.Lost[j].Stream, d.Lost[j].Epoch}]; s != nil && d.Lost[j].Kind != wal.KindFragment {
				s.lose(&d.Lost[j])
			}
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.takeOver(rec, ranges, scans, kept), nil
}

// takeAll shows each scan its entries and returns, for each entry, the scan that keeps it, if any. The first fragment
// of a split entry is kept with its head.
func takeAll(found []wal.Found, scans map[rangeKey]*scan) []*scan {
	kept, fragments := make([]*scan, len(found)), fragmentsOf(found)
	for i := range found {
		f := &found[i]
		s := scans[rangeKey{f.Stream, f.Epoch}]
		switch {
		case s == nil || f.Kind == wal.KindFragment:
		case f.Split != 0 && fragments[i] == nil:
			s.lose(f)
			if s.next >= 0 && f.Base+int64(f.Count) <= s.floor { // rightly trimmed, so nothing before it is owed either
				s.next = -1
				for j := range kept[:i] {
					if kept[j] == s && found[j].Kind != wal.KindState {
						kept[j] = nil
					}
				}
			}
		case s.take(f):
			kept[i] = s
			for _, j := range fragments[i] {
				kept[fragments[i][0]] = s
				s.fragments[f.Base] = append(s.fragments[f.Base], found[j].Extent)
			}
		}
	}
	return kept
}

type rangeKey struct {
	id    ID
	epoch Epoch
}

// takeOver builds the index of what scans kept. The caller holds e.mu.
func (e *Engine) takeOver(rec *wal.Recovery, ranges []RangeInfo, scans map[rangeKey]*scan, kept []*scan) []Recovered {
	out := make([]Recovered, 0, len(ranges))
	holed := false
	var before *scan
	for _, info := range ranges {
		s := scans[rangeKey{info.ID, info.Epoch}]
		s.follow(before)
		before = s
		s.finish(rec.Damage)
		invariant.Check(s.r.end >= info.Committed, invariant.EndNotBelowCommitted,
			"stream %d epoch %d recovered to %d, committed to %d", info.ID, info.Epoch, s.r.end, info.Committed)
		st := e.streams[info.ID]
		if st == nil {
			st = &streamLog{id: info.ID}
			e.streams[info.ID] = st
		}
		st.logStart = max(st.logStart, info.LogStart)
		s.r.st = st
		st.add(s.r)
		if s.r.hole != nil {
			holed = true
			probe.Hit(probe.StreamHoleRecovered)
			e.stats.Holes++
			e.owe(s.r) // it is told to metadata from there
			e.h.Log().Error("stream: recovery found lost offsets; the range stays closed", "hole", s.r.hole.Error())
		}
		out = append(out, Recovered{ID: info.ID, Epoch: info.Epoch, Start: info.Start, End: s.r.end, Hole: s.r.hole})
	}
	for i, s := range kept {
		if s == nil {
			e.stats.RecoveredDone++
			continue
		}
		e.keep(s, &rec.Entries[i])
	}
	if holed {
		e.damaged = slices.Clone(rec.Damage)
		slices.SortFunc(e.damaged, func(a, b wal.Damage) int { return cmp.Compare(a.From, b.From) })
	}
	e.newest = max(e.newest, rec.End)
	e.recount()
	for _, info := range ranges {
		if st := e.streams[info.ID]; st != nil {
			st.prune()
		}
	}
	return out
}

// keep puts one entry in the index, in log order.
func (e *Engine) keep(s *scan, f *wal.Found) {
	if f.Kind == wal.KindFragment {
		e.ring.add(f.Frame, 0, 0)
		return
	}
	r := s.r
	e.stats.Recovered++
	if f.Kind == wal.KindState {
		// Each crash leaves an idle partition one more range, and metadata folds ranges only at a checkpoint. One
		// crash is not worth an upload of every state, but a second one shows that they pile up.
		if s.followsUncheckpointed {
			e.statesDueBelow = f.Frame + 1
		}
		r.state, r.stated, r.stateDue = f.Extent, true, true
		e.ring.addState(f.Frame, 0)
		e.idle.add(r)
	} else {
		r.entries = append(r.entries, entry{base: f.Base, count: f.Count, maxTs: f.MaxTimestamp, at: f.Extent})
		if f.Split != 0 {
			r.addSplit(s.fragments[f.Base])
		}
		if size := r.entries[len(r.entries)-1].at.Len; f.Head != nil {
			r.heads = append(r.heads, head{base: f.Base, count: f.Count, size: size, bytes: f.Head})
		}
		e.entries++
		n := r.load(&r.entries[len(r.entries)-1])
		r.pending += int64(n)
		e.ring.add(f.Frame, n, 0)
		e.owe(r)
	}
}

// scan follows one range through the entries of a recovery.
type scan struct {
	info    RangeInfo
	r       *rangeLog
	floor   int64        // the first entry must begin at or below it
	next    int64        // where the next entry is expected; -1 before the first
	newest  wal.Position // frame of the newest entry of the range or of one before it, kept or not; 0 = there is none
	overlap bool

	followsUncheckpointed bool // the stream's previous range in this log never got a checkpoint

	fragments map[int64][]wal.Extent // of the split entries that are kept, by base offset
}

func newScan(info RangeInfo) *scan {
	at := max(info.Committed, info.Start)
	r := &rangeLog{epoch: info.Epoch, start: info.Start, closed: true,
		end: at, durable: at, committed: at, discharged: at}
	if info.Hole != nil {
		probe.Hit(probe.StreamHoleKnown)
		hole := *info.Hole
		r.hole = &hole
	}
	return &scan{info: info, floor: max(at, info.LogStart), next: -1, r: r, fragments: map[int64][]wal.Extent{}}
}

// take judges the next entry of the range and reports whether it is kept.
func (s *scan) take(f *wal.Found) bool {
	s.newest = max(s.newest, f.Frame)
	end := f.Base + int64(f.Count)
	if f.Kind == wal.KindState {
		if s.info.Checkpointed {
			probe.Hit(probe.StreamStateDischarged)
		}
		return !s.info.Checkpointed && s.info.Committed == s.info.Start && f.Base == s.info.Start
	}
	if s.info.End != Open && f.Base >= s.info.End {
		probe.Hit(probe.StreamBeyondSeal)
	}
	if end <= s.info.Committed || s.info.End != Open && f.Base >= s.info.End || s.overlap {
		return false
	}
	if s.info.End != Open && end > s.info.End {
		s.puncture(f.Base, s.info.End, "an entry crosses the sealed end of the range")
		s.overlap = true
		return false
	}
	switch want := max(s.next, 0); {
	case s.next < 0 && f.Base > s.floor:
		s.puncture(s.floor, f.Base, "the WAL begins after the committed end")
	case s.next >= 0 && f.Base > want:
		s.puncture(want, f.Base, "they are missing from the WAL")
	case s.next >= 0 && f.Base < want:
		s.puncture(want, s.info.End, fmt.Sprintf("the WAL has a conflicting entry at earlier offset %d", f.Base))
		s.overlap = true
		return false
	}
	s.next = end
	s.r.end, s.r.durable = max(s.r.end, end), max(s.r.durable, end)
	return true
}

// lose notes an entry that a damaged frame lists.
func (s *scan) lose(f *wal.Found) {
	s.newest = max(s.newest, f.Frame)
	end := f.Base + int64(f.Count)
	beyond := s.info.End != Open && f.Base >= s.info.End
	if f.Kind == wal.KindState || end <= max(s.info.Committed, s.info.LogStart) || beyond {
		return
	}
	s.puncture(f.Base, end, fmt.Sprintf("the WAL is corrupt at position %d", f.Position()))
}

// puncture keeps the lowest hole.
func (s *scan) puncture(from, to int64, why string) {
	if s.r.hole == nil || from < s.r.hole.From {
		s.r.hole = &HoleError{ID: s.info.ID, Epoch: s.info.Epoch, From: from, To: to, Why: why}
	}
}

// follow notes what the range before, of this stream or another, says of this one: nothing is appended to a range once
// the next one is open, so whatever this one had in the log lies behind all that the one before has there.
func (s *scan) follow(before *scan) {
	if before != nil && before.info.ID == s.info.ID {
		s.newest = max(s.newest, before.newest)
		s.followsUncheckpointed = !before.info.Checkpointed
	}
}

// finish compares the end with what metadata and damage say of it.
func (s *scan) finish(damage []wal.Damage) {
	if s.info.End == Open && s.r.end < s.info.LogStart {
		probe.Hit(probe.StreamEndIsLogStart)
		s.r.end = s.info.LogStart // the log start offset was at most the end when it was set
		s.r.durable = s.r.end
	}
	if s.info.End != Open && s.r.end < min(s.info.End, s.info.LogStart) {
		s.r.end = min(s.info.End, s.info.LogStart) // what lies below it is gone, and nothing is owed
		s.r.durable = s.r.end
	}
	known := s.info.End != Open && s.r.end >= s.info.End
	if s.info.End != Open && !known {
		s.puncture(s.r.end, s.info.End, fmt.Sprintf("the WAL ends before the sealed end %d", s.info.End))
	}
	for i := range damage {
		d := &damage[i]
		if d.Listed || known || s.newest >= d.To {
			continue // its end is known, or its entries tile across the damage, or it is younger than that
		}
		s.puncture(s.r.end, s.info.End, fmt.Sprintf("the WAL is corrupt at positions [%d, %d): %s; that region may have "+
			"held records of this range", d.From, d.To, d.Why))
	}
	if s.r.hole != nil && s.r.hole.To == s.r.hole.From {
		s.r.hole.To = Unknown
	}
}
