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
	readTimeMs int64
	released   int64    // retention.ms may delete the records below
	waiting    schedule // the stable offsets above released, by View.Steady of their release
}

func newTransactionHold(retentionMs int64) transactionHold {
	return transactionHold{readTimeMs: min(max(retentionMs, readTimeMin.Milliseconds()), readTimeMax.Milliseconds())}
}

func (h *transactionHold) advance(v View) {
	// Only a marker makes withheld records stable, so whatever is stable now has been readable since the latest one.
	releaseAt := v.Marked + h.readTimeMs
	if !v.Transactional || releaseAt < v.Steady {
		h.released = max(h.released, v.Stable)
		h.waiting = nil
		return
	}
	// Earlier steps keep their time, or a steady flow of transactions would hold the whole log forever.
	h.waiting = h.waiting.add(v.Stable, releaseAt, h.readTimeMs/maxSteps)
	h.waiting, h.released = h.waiting.pop(h.released, v.Steady)
}
