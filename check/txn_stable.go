package check

import (
	"cmp"
	"slices"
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
	for _, r := range reads {
		if r.To > r.From && r.To > r.LastStable || r.HighWatermark != NoMark && r.LastStable > r.HighWatermark {
			c.v.add(BeyondMark, l.Partition, nil, "a fetch up to offset %d has last stable offset %d and high watermark %d",
				r.To, r.LastStable, r.HighWatermark)
		}
		c.checkEnded(r, l.Start, markers)
	}
	if !c.oldMarks {
		c.checkMonotonic(reads)
	}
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
		beforeCommit := c.committed(r.txn) && !c.mayHaveCommitted(r.txn, read.Return)
		beforeMarker := read.HighWatermark != NoMark && markers[i] >= read.HighWatermark
		if r.Offset >= start && (beforeCommit || beforeMarker) {
			c.v.add(UnstableRead, read.Partition, nil, "the last stable offset is %d at %d (high watermark %d), while %s "+
				"is open at offset %d", read.LastStable, read.Return, read.HighWatermark, c.name(r.txn), r.Offset)
			return
		}
	}
}

// checkMonotonic requires that no read returns a lower last stable offset than one that finished before it began.
func (c *txnChecker) checkMonotonic(byCall []*CommittedRead) {
	byReturn := slices.Clone(byCall)
	slices.SortStableFunc(byCall, func(a, b *CommittedRead) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortStableFunc(byReturn, func(a, b *CommittedRead) int { return cmp.Compare(a.Return, b.Return) })
	highest := &CommittedRead{}
	for _, r := range byCall {
		for ; len(byReturn) > 0 && byReturn[0].Return < r.Call; byReturn = byReturn[1:] {
			if byReturn[0].LastStable > highest.LastStable {
				highest = byReturn[0]
			}
		}
		if r.LastStable < highest.LastStable {
			c.v.add(MarkRegressed, r.Partition, nil, "the last stable offset was %d at %d, and %d in a read that began at %d",
				highest.LastStable, highest.Return, r.LastStable, r.Call)
		}
	}
}
