package replica

import "github.com/weirmq/weir/internal/peek"

// Peek returns what a Fetch and a ListOffsets would answer about partition n. It wakes no dormant partition.
func (t *Topic) Peek(n int32) peek.Partition {
	answers := peek.Partition{Fetch: peek.Refused, ListOffsets: peek.Refused}
	if p := t.unopened(n); p != nil {
		q := OffsetQuery{LeaderEpoch: -1, Target: Latest}
		if p.findUnopened(&q) && q.Err == nil {
			answers.ListOffsets.HighWatermark = q.Found.Offset
			answers.Fetch = peek.Marks{LogStart: p.logStart, LastStable: p.Start, HighWatermark: p.Start}
		}
		return answers
	}
	p, err := t.partition(n)
	if err != nil {
		return answers
	}
	if m, err := p.marks(-1, false); err == nil {
		answers.ListOffsets.HighWatermark = m.end
	}
	if m, err := p.marks(-1, true); err == nil {
		answers.ListOffsets.LastStable = m.end
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var read ReadResult
	if p.watermarksLocked(-1, &read) == nil {
		answers.Fetch = peek.Marks{LogStart: read.LogStart, LastStable: read.LastStable, HighWatermark: read.HighWatermark}
	}
	return answers
}
