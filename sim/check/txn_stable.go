package check

import (
	"slices"

	"github.com/weirmq/weir/sim/spec"
)

// checkLastStable checks every last stable offset that was returned for a partition.
func (c *txnChecker) checkLastStable(l *TxnLog) {
	var reads []*CommittedRead
	for i := range c.Reads {
		if c.Reads[i].Partition == l.Partition {
			reads = append(reads, &c.Reads[i])
		}
	}
	markers := c.markerOffsets(l)
	told := c.toldOf(l.Partition, reads)
	for _, r := range reads {
		recordsEnd := int64(spec.None)
		if r.To > r.From {
			recordsEnd = r.To
		}
		if v := r.marks().Ordered(recordsEnd, true); v != nil {
			c.v.add(BeyondMark, l.Partition, nil, "%v", v)
		}
		if v := told.Fresh(c.history.earliestEffect(r.Call, r.Return), r.marks()); v != nil {
			c.v.add(MarkRegressed, l.Partition, nil, "a read that began at %d: %v", r.Call, v)
		}
		c.checkEnded(r, l.Start, markers)
	}
}

func (r *CommittedRead) marks() spec.Marks {
	return spec.Marks{Start: spec.None, Stable: r.LastStable, End: r.HighWatermark}
}

// toldOf returns what reads and acknowledged writes have shown of a partition.
func (c *txnChecker) toldOf(p Partition, reads []*CommittedRead) (told spec.Partition) {
	type answer struct {
		at    int64
		marks spec.Marks
	}
	var answers []answer
	for _, r := range reads {
		answers = append(answers, answer{r.Return, r.marks()})
	}
	for i := range c.Txns {
		for _, w := range c.Txns[i].Writes {
			if w.Partition == p && w.Offset >= 0 && w.Return > 0 {
				answers = append(answers, answer{w.Return, spec.EndAt(w.Offset + int64(len(w.Values)))})
			}
		}
	}
	sortBy(answers, func(a *answer) int64 { return a.at })
	for _, a := range answers {
		told.Tell(a.at, a.marks, 0)
	}
	return told
}

// markerOffsets returns, for each acknowledged record of a partition, the offset of the marker that ends its
// transaction. It is NoMark where the log cannot tell: compaction removes markers.
func (c *txnChecker) markerOffsets(l *TxnLog) []int64 {
	acked := c.acked[l.Partition]
	offsets := slices.Repeat([]int64{NoMark}, len(acked))
	for i, r := range acked {
		ends := func(m TxnMarker) bool { return m.Offset > r.Offset && m.ProducerID == c.Txns[r.txn].ProducerID }
		if k := slices.IndexFunc(l.Markers, ends); k >= 0 && !l.Compacted {
			offsets[i] = l.Markers[k].Offset
		}
	}
	return offsets
}

// checkEnded requires that every transaction with a record below the last stable offset had ended. Records
// below start prove nothing: they may have been deleted by then, and their marker too.
func (c *txnChecker) checkEnded(read *CommittedRead, start int64, markers []int64) {
	for i, r := range c.acked[read.Partition] {
		if r.Offset >= read.LastStable {
			return
		}
		beforeCommit := c.told[r.txn].Stable(read.Return) != nil
		beforeMarker := read.HighWatermark != NoMark && markers[i] >= read.HighWatermark
		if r.Offset >= start && (beforeCommit || beforeMarker) {
			c.v.add(UnstableRead, read.Partition, nil, "the last stable offset is %d at %d (high watermark %d), while %s "+
				"is open at offset %d", read.LastStable, read.Return, read.HighWatermark, c.name(r.txn), r.Offset)
			return
		}
	}
}
