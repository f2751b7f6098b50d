package leader

import "github.com/weirmq/weir/internal/stamp"

// skewMs is how far the clocks of two brokers may differ without a correction.
const skewMs = 5000

// ttlStarts keeps a wall clock that was ahead from prolonging the TTLs of a queue's messages. A message that waits for
// that clock's error would also hold up the expiry of all those behind it.
type ttlStarts struct {
	clock stamp.Clock
	// The records below end were in the log at the time seen, when the leader found one with a time in the future.
	end  int64
	seen stamp.Seen
}

// ttlStart returns when the TTL of the record at an offset began, given the time that it has. pq.mu is held.
func (pq *partitionQueue) ttlStart(offset, stamped, now int64) int64 {
	s := &pq.ttlStarts
	if offset >= s.end {
		if stamped <= now+skewMs {
			return stamped
		}
		s.end = pq.seenEnd
		s.seen = 0
	}
	return s.clock.Read(now, pq.cluster.Now().Sub(0).Milliseconds()).Correct(stamped, &s.seen)
}
