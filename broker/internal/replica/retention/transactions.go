package retention

import "time"

// The bounds of the time that consumers get to read a transaction that has ended. Between them it is retention.ms.
const (
	readTimeMin = 10 * time.Second
	readTimeMax = time.Minute
)

// transactionHold keeps retention.ms from deleting what consumers of committed records have had no time to read: the
// records from the last stable offset on, and those that it has passed only just now.
type transactionHold struct {
	settled  int64    // the records below have been readable for readTimeMax, which satisfies every retention.ms
	waiting  schedule // the stable offsets above settled, by View.Steady of the marker that made them stable
	released int64    // the current retention.ms may delete the records below
}

func (h *transactionHold) advance(v View, retentionMs int64) {
	if !v.Transactional {
		*h = transactionHold{settled: max(h.settled, v.Stable), released: max(h.settled, v.Stable)}
		return
	}
	readTimeMs := min(max(retentionMs, readTimeMin.Milliseconds()), readTimeMax.Milliseconds())
	// Only a marker makes withheld records stable, so whatever is stable now has been readable since the latest one.
	// Earlier steps keep their time, or a steady flow of transactions would hold the whole log forever.
	h.waiting = h.waiting.add(v.Stable, v.Marked, readTimeMs/maxSteps)
	h.waiting, h.settled = h.waiting.pop(h.settled, v.Steady-readTimeMax.Milliseconds())
	_, h.released = h.waiting.pop(h.settled, v.Steady-readTimeMs)
}

// holds reports whether time alone will release more records.
func (h *transactionHold) holds() bool {
	return len(h.waiting) > 0 && h.waiting[len(h.waiting)-1].end > h.released
}
