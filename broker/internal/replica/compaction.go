package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/replica/compaction"
	"github.com/weirmq/weir/broker/objects/merge"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/wal/stream"
)

const (
	compactionReadBytes = 4 << 20
	// pastGapReadBytes takes in a thousand empty batches, so that a run of them needs few reads.
	pastGapReadBytes = 64 << 10
	// compactionJobTime is for how long a job starts on further partitions. A job cleans several partitions into shared
	// objects and commits them together, so the finished ones wait meanwhile. It is also a large partition's turn.
	compactionJobTime = 5 * time.Second
	// compactionJobPartitions is how many partitions a job plans at most. They are read together.
	compactionJobPartitions = 500
)

var (
	// errCompactionStale ends a cleaning whose partition has moved or was trimmed.
	errCompactionStale = errors.New("the partition has changed since its compaction was planned")
	// errCompactionOverruled ends a cleaning that would remove what the partition's new settings keep.
	errCompactionOverruled = errors.New("new settings keep records that the compaction was about to remove")
	// errCompactionOvertaken is the outcome of a step that can be repeated.
	errCompactionOvertaken = errors.New("the settings changed while the controllers received a step of the compaction")
)

// compactionTask compacts the partitions that this broker serves.
//
// It is the task "broker.compaction", and runs beside appends and moves without locking them out. Instead, each commit
// names the leader epoch, the previous compaction and the settings that allow it, and metadata ignores it if any of
// them has changed. So a delayed compaction cannot remove records that the current settings keep (rule 52).
type compactionTask struct {
	ps    *Partitions
	every time.Duration
	salt  [16]byte
	pacer *merge.Pacer

	due     []dueCleaning   // by stream; see compaction_turns.go
	next    stream.ID       // the first stream from this one on has the next turn
	running []*partCleaning // these have further steps, and keep their key maps until then

	extents []metadata.Extent // reused for every partition
}

func newCompactionTask(ps *Partitions, every time.Duration) *compactionTask {
	t, random := &compactionTask{ps: ps, every: every}, ps.h.Rand("broker.compaction")
	binary.LittleEndian.PutUint64(t.salt[:], random.Uint64())
	binary.LittleEndian.PutUint64(t.salt[8:], random.Uint64())
	return t
}

func (t *Topic) compacted() bool { return t.config.Compact && !t.Coordinator && !t.Deleting }

func (t *compactionTask) run(sc *host.Scope) error {
	ps := t.ps
	t.pacer = ps.storage.NewCompactionPacer()
	for t.awaitPass(sc) == nil && !ps.sup.Draining() {
		t.findDue(sc)
		t.takeTurns(sc)
	}
	return nil
}

// awaitPass sleeps, unless the last pass has left work.
func (t *compactionTask) awaitPass(sc *host.Scope) error {
	if len(t.due) > 0 {
		return sc.Err()
	}
	return t.ps.h.Sleep(sc, t.every)
}

// view returns a cleaning (one compaction of a partition) that has its spans but no plan yet, and the partition's
// current state. Both are nil if there is nothing to compact now. It wakes the partition for the next pass if only time
// can change that. The View's extents are valid until the next call.
func (t *compactionTask) view(p *Partition) (*partCleaning, *compaction.View) {
	config, lastStable, ok := p.compactionSettings()
	v := &compaction.View{Settings: config.Compaction, AheadMaxMs: config.AheadMaxMs(), Now: p.ps.h.Wall().UnixMilli()}
	if !ok {
		p.reportCompaction(nil)
		return nil, nil
	}
	if p.tracker().Waiting(v.Now) {
		p.wakeTask(compactionAgenda)
		return nil, nil
	}
	v.Lifetime = p.ps.topics.lifetimeOf(p.name)
	id := uint64(p.ID)
	var spans []metadata.Span
	p.ps.meta.Read(func(s *metadata.State) {
		v.Compaction, v.Limit = s.Compaction(id), min(s.CompactionLimit(id), lastStable)
		v.Limit = min(v.Limit, s.UnheldEnd(id))
		// There is work if some records are not compacted yet, or if all are and tombstones or records may expire.
		if v.Cleaned < v.Limit || v.Cleaned == v.Limit && (len(v.Marks) > 0 || v.Lifetime != nil) {
			t.extents, v.LogStart = s.AppendExtents(t.extents[:0], id)
			v.Extents, spans = t.extents, s.Spans(id, v.Limit)
		}
	})
	p.tracker().CorrectStamps(v, p.ps.clock.read())
	p.Stream.Compacted(v.Cleaned)
	if v.Limit < lastStable { // nothing wakes the partition when an upload or an accepted loss raises the limit
		p.wakeTask(compactionAgenda)
	}
	if len(spans) == 0 {
		p.reportCompaction(nil)
		return nil, nil
	}
	v.Limit = spans[len(spans)-1].End
	return &partCleaning{
		p: p, plan: compaction.Plan{Spans: spans}, bytes: v.Bytes(),
		version: v.Version, held: metadata.HeldFrom(config.imported, p.Index),
	}, v
}

// candidates returns the partitions whose cleaning may be due. It first reads, all together, the timestamps that their
// trackers lack.
func (t *compactionTask) candidates(sc *host.Scope, parts []*Partition) (found []dueCleaning) {
	type undated struct {
		p    *Partition
		view *compaction.View
	}
	var cold []undated
	var ranges []stream.ScanRange
	for _, p := range parts {
		c, v := t.view(p)
		if c == nil {
			continue
		}
		if p.tracker().NeedsSurvey(v) {
			err := t.survey(sc, c, v)
			if err != nil {
				p.compactionFailed(sc, err)
				p.wakeTask(compactionAgenda)
				continue
			}
		}
		if !p.tracker().NeedsTimestamp(v) {
			if _, due := p.tracker().Plan(v); due {
				found = append(found, dueCleaning{p, c.bytes})
			} else {
				p.reportCompaction(nil)
				p.deferTask(compactionAgenda, p.tracker().NextCheck(v))
			}
			continue
		}
		found = append(found, dueCleaning{p, c.bytes})
		from := firstStored(c.plan.Spans, v.FirstDirty())
		if read, err := t.ps.storage.Engine.ReadAtHand(p.ID, from, v.Limit, 1, false); err == nil {
			p.dateFirstDirty(sc, v, read)
		} else {
			cold = append(cold, undated{p, v})
			ranges = append(ranges, stream.ScanRange{ID: p.ID, From: from, To: from + 1})
		}
	}
	scanner := t.ps.storage.Engine.NewScanner(ranges)
	defer scanner.Close()
	for i, u := range cold {
		if read, err := scanner.Read(sc, u.p.ID, ranges[i].From, u.view.Limit, 1); err == nil {
			u.p.dateFirstDirty(sc, u.view, read)
		} else {
			u.p.compactionFailed(sc, err)
		}
	}
	return found
}

// firstStored returns the first offset of spans from an offset on, which must lie below their end.
func firstStored(spans []metadata.Span, from int64) int64 {
	i := slices.IndexFunc(spans, func(s metadata.Span) bool { return s.End > from })
	return max(from, spans[i].Start)
}

// dateFirstDirty gives the tracker the timestamp of the first uncompacted batch, and releases read, which begins there.
// It reads past the gaps of an import. They have no timestamps, so max.compaction.lag.ms and segment.ms would count
// from the partition's latest move or restart.
func (p *Partition) dateFirstDirty(sc *host.Scope, v *compaction.View, read *stream.Read) {
	timestamp, gapEnd := firstTimestamp(read)
	for gapEnd > 0 && gapEnd < v.Limit {
		more, err := p.Stream.Read(sc, gapEnd, v.Limit, pastGapReadBytes, false)
		if err != nil {
			p.compactionFailed(sc, err)
			return
		}
		timestamp, gapEnd = firstTimestamp(more)
	}
	p.tracker().SetTimestamp(v, timestamp)
}

// firstTimestamp releases read and returns the largest timestamp of its first batch with records, or -1. If read has
// only empty batches, gapEnd is the offset after them, and otherwise 0.
func firstTimestamp(read *stream.Read) (timestamp, gapEnd int64) {
	defer read.Release()
	for i := range read.Chunks {
		ch := &read.Chunks[i]
		if !isEmpty(ch) {
			return entryOf(ch).MaxTimestamp, 0
		}
		gapEnd = endOf(ch)
	}
	return -1, gapEnd
}

// plan returns the cleaning of a partition, or nil if none is due.
func (t *compactionTask) plan(p *Partition) *partCleaning {
	c, v := t.view(p)
	if c == nil || p.tracker().NeedsTimestamp(v) {
		return nil
	}
	plan, due := p.tracker().Plan(v)
	if !due {
		return nil
	}
	plan.Spans = c.plan.Spans
	c.plan = plan
	return c
}

// compactionSettings returns the settings and the last stable offset, if the partition may be compacted now.
func (p *Partition) compactionSettings() (c topicConfig, lastStable int64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.IsOpen() || p.closed != nil || p.leaving || !p.config.Compact || metadata.Importing(p.config.imported) {
		return c, 0, false
	}
	return *p.config, p.log.LastStable(), true
}

// syncCompacted keeps the tail cache from serving what metadata has compacted, and returns that state.
func (p *Partition) syncCompacted() (c metadata.Compaction) {
	p.ps.meta.Read(func(s *metadata.State) { c = s.Compaction(uint64(p.ID)) })
	p.Stream.Compacted(c.Cleaned)
	return c
}

// compactionFailed ends a cleaning. Health learns of every cause, because a partition whose cleanings always start over
// grows like one whose cleanings fail. The log and the counter get only those that are not part of normal operation.
func (p *Partition) compactionFailed(sc *host.Scope, err error) {
	// A backoff would outlast the settings that were in the way.
	settings := errors.Is(err, errCompactionOverruled) || errors.Is(err, errCompactionOvertaken)
	if !settings {
		p.tracker().Failed(p.ps.h.Wall().UnixMilli())
	}
	if sc.Err() != nil {
		return
	}
	p.reportCompaction(err)
	if settings || errors.Is(err, errCompactionStale) || errors.Is(err, stream.ErrGone) ||
		errors.Is(err, stream.ErrOutOfRange) {
		return
	}
	p.ps.counters.CompactionErrors.Add(1)
	p.ps.h.Log().Warn("log compaction failed; retrying", "topic", p.name, "partition", p.Index, "error", err)
}

// tracker returns the state of p's compaction. Most partitions never need one.
func (p *Partition) tracker() *compaction.Tracker {
	if p.cleaning == nil {
		p.cleaning = &compaction.Tracker{}
	}
	return p.cleaning
}

// reportCompaction tells health of a setback, or with nil that the partition has made progress or has no work.
func (p *Partition) reportCompaction(err error) {
	if err == nil && !p.compactionSetBack {
		return
	}
	p.compactionSetBack = err != nil
	name := fmt.Sprintf("%s-%d", p.name, p.Index)
	failing.Compaction.For(name).Every(compaction.RetryMax).Report(p.ps.h.Log(), err)
}
