package compaction

import (
	"cmp"
	"errors"
	"maps"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/metadata"
)

// maxRanges keeps the command of a step small, even if its ranges leave almost no output.
const maxRanges = 500

// Bounds are the sizes of a step. With the zero value, one step rewrites everything.
type Bounds struct {
	// OutputBytes ends the step once it has written that much. It may go on to the end of its current segment.
	OutputBytes int64
	// SegmentBytes is the unit of rewriting: a segment that loses no record stays in its objects. Smaller segments are
	// written less often, but can leave more references in the metadata.
	SegmentBytes int64
}

// Range is consecutive batches of one span that a step replaces by its output.
type Range struct {
	Start, End int64
	BytesBelow uint64 // of the partition, with the earlier ranges replaced
	Bytes      uint64 // of the batches that are replaced
}

// Step is what one commit changes.
type Step struct {
	Replaced      []Range
	Cleaned       int64
	CleanBytes    uint64 // the bytes below Cleaned
	NewTombstones bool   // the cleaning has kept a tombstone or a marker whose delete.retention.ms starts now
	Last          bool
	MapFull       bool // another cleaning has to continue after the last step
}

// progress is how far the rewrite has come.
type progress struct {
	next         int64  // the first offset that it has not passed
	bytesBelow   uint64 // of the partition below next
	removedBytes uint64
	horizon      int64 // tombstones and markers below it expire

	newTombstones        bool
	emptiedTransactional bool // a transactional batch has lost its last record
	// unmarked has the producers that had transactional records after their last marker. The value says whether the output
	// keeps any of those records.
	unmarked map[int64]bool
}

// segment is the batches that are being judged together.
type segment struct {
	start      int64
	bytesBelow uint64
	bytes      int64
	rewritten  bool
}

var (
	errStepFull = errors.New("compaction: the step is full")
	errRewind   = errors.New("compaction: the segment must be read again")
)

// rewrite is one attempt at a step. It works on a copy of the progress, so that a step which fails can be repeated.
type rewrite struct {
	*Cleaning
	progress
	bounds  Bounds
	span    metadata.Span
	segment segment
	// judgedBelow is the end of the batches that lose nothing, but are read a second time because a later batch of their
	// segment does. Judging them again would find a transaction's marker without its records.
	judgedBelow int64
	// valueDropped says that a record of the batch that was judged last has become a tombstone.
	valueDropped bool

	ranges  []Range
	growing bool  // the last of ranges can still grow
	emptied Entry // the last batch of that range, if it has no records left
	written int64
}

// Step gives the Log the output of the next step. After an error, or until Committed is called, another call repeats
// that step.
func (c *Cleaning) Step(bounds Bounds) (Step, error) {
	w := rewrite{Cleaning: c, progress: c.committed, bounds: bounds}
	w.unmarked = maps.Clone(w.unmarked)
	for _, span := range c.plan.Spans {
		span.End = min(span.End, c.end)
		err := w.rewriteSpan(span)
		if errors.Is(err, errStepFull) {
			return w.finish(false), nil
		}
		if err != nil {
			return Step{}, err
		}
	}
	return w.finish(true), nil
}

// Committed notes that metadata has applied the latest step.
func (c *Cleaning) Committed() { c.committed = c.proposed }

func (w *rewrite) rewriteSpan(span metadata.Span) error {
	if max(w.next, span.Start) >= span.End {
		return nil
	}
	w.span = span
	w.next = max(w.next, span.Start)
	w.beginSegment()
	err := errRewind
	for errors.Is(err, errRewind) {
		err = w.log.Scan(w.next, span.End, w.visit)
	}
	if err != nil && !errors.Is(err, errStepFull) {
		return err
	}
	return cmp.Or(w.closeRange(), err)
}

func (w *rewrite) beginSegment() {
	w.segment = segment{start: w.next, bytesBelow: w.bytesBelow, rewritten: w.bounds.SegmentBytes == 0}
}

func (w *rewrite) visit(e Entry) error {
	kept, changed := e, false
	if e.End > w.judgedBelow {
		var err error
		if kept, changed, err = w.judge(e); err != nil {
			return err
		}
	}
	if changed && !w.segment.rewritten {
		w.segment.rewritten = true
		if w.next > w.segment.start {
			w.rewind()
			return errRewind
		}
	}
	if w.segment.rewritten {
		if err := w.replace(e, kept); err != nil {
			return err
		}
	} else {
		w.bytesBelow += uint64(len(e.Data))
	}
	w.next = e.End
	w.segment.bytes += int64(len(e.Data))
	// A step must not end among judged batches, because the next step would judge them again.
	if w.next <= w.judgedBelow || w.bounds.SegmentBytes == 0 {
		return nil
	}
	if w.next < w.end && (w.written >= w.bounds.OutputBytes || len(w.ranges) >= maxRanges) {
		return errStepFull
	}
	if w.segment.bytes >= w.bounds.SegmentBytes {
		w.beginSegment()
	}
	return nil
}

// rewind returns to the start of the segment.
func (w *rewrite) rewind() {
	w.judgedBelow = w.next
	w.next = w.segment.start
	w.bytesBelow = w.segment.bytesBelow
	w.segment.bytes = 0
}

// replace adds batch e to a range, and what is kept of it to the output.
func (w *rewrite) replace(e, kept Entry) error {
	if w.growing && w.ranges[len(w.ranges)-1].End != w.next {
		if err := w.closeRange(); err != nil {
			return err
		}
	}
	if !w.growing {
		w.ranges = append(w.ranges, Range{Start: w.next, BytesBelow: w.bytesBelow})
		w.growing = true
	}
	r := &w.ranges[len(w.ranges)-1]
	r.End = e.End
	r.Bytes += uint64(len(e.Data))
	w.removedBytes += uint64(len(e.Data))
	if len(kept.Data) == batch.HeaderSize && batch.Batch(kept.Data).Count() == 0 {
		kept.Data = append(w.emptied.Data[:0], kept.Data...)
		w.emptied = kept
		return nil
	}
	w.emptied.Data = w.emptied.Data[:0]
	return w.keep(kept)
}

// closeRange ends the last range with a batch, even if that is empty. A consumer would otherwise stall in a gap at its
// end (rule 53).
func (w *rewrite) closeRange() error {
	w.growing = false
	last := w.emptied
	w.emptied.Data = nil
	if len(last.Data) == 0 {
		return nil
	}
	return w.keep(last)
}

func (w *rewrite) keep(e Entry) error {
	size := uint64(len(e.Data))
	w.written += int64(size)
	w.bytesBelow += size
	w.removedBytes -= min(w.removedBytes, size)
	r := w.ranges[len(w.ranges)-1]
	return w.log.Keep(metadata.Span{LeaderEpoch: w.span.LeaderEpoch, Start: r.Start, End: w.span.End}, e)
}

func (w *rewrite) finish(last bool) Step {
	// The cleaning may be interrupted before it reaches the marker of a transaction that it has emptied. The next one
	// could not tell that this marker's expiry has to start.
	if !last && w.emptiedTransactional {
		w.newTombstones = true
	}
	w.proposed = w.progress
	step := Step{
		Replaced: w.ranges, CleanBytes: w.bytesBelow, NewTombstones: w.newTombstones, Last: last, MapFull: w.mapFull,
	}
	switch {
	case last:
		step.Cleaned = w.mapped
	case w.next >= w.plan.Cleaned:
		step.Cleaned = min(w.next, w.mapped)
	default:
		step.Cleaned = w.plan.Cleaned
		step.CleanBytes = w.plan.CleanBytes - min(w.plan.CleanBytes, w.removedBytes)
	}
	return step
}
