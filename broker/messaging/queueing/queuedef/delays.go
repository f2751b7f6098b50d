package queuedef

import (
	"math/bits"

	"github.com/weirmq/weir/broker/batch"
)

// A delayed message waits in its own queue, as an entry of the ledger. When a ledger has too many entries, further
// ones wait in DelayTopic instead. Its partition k keeps a record for 2^k seconds at most, so each partition is a queue
// whose records expire in order. A record enters the highest partition that fits its remaining delay, and then moves
// down, or back to the end of its queue.

// DelayTopic is the internal topic of delayed messages. Each tenant has its own, but the messages that a tenant
// delayed below feature level 7 are in the shared one.
const DelayTopic = "__delay"

// DelayLevels is the number of partitions of DelayTopic, which is enough for DelayMax.
const DelayLevels = 20

// DelayLevel returns the partition of DelayTopic for a record that is due in remaining milliseconds, which must be
// above 0.
func DelayLevel(remaining int64) int32 {
	seconds := (remaining + 999) / 1000
	return int32(min(bits.Len64(uint64(seconds)), DelayLevels) - 1)
}

// NextHop is for a message that an exchange delays. It returns the partition of DelayTopic for the next part of the
// delay, and the milliseconds that are left afterwards. The path depends on the message's x-delay alone, and not on how
// late it is, so messages with the same delay stay in order.
func NextHop(delayMs int64) (level int32, leftMs int64) {
	level = DelayLevel(max(1, delayMs/1000*1000))
	return level, max(0, delayMs-1000<<level)
}

// aheadMs is how far the clocks that have handled a record of the delay topic may differ without a correction.
const aheadMs = 10_000

// LatestDue returns a time by which a record in a partition of the delay topic is due, whatever its HeaderDue says. It
// does not rely on the record's timestamp, which is from another clock than that header.
func LatestDue(r *batch.Record, level int32, now int64) int64 {
	if HeaderValue(r, HeaderDelayedBy) == nil {
		return now + 2000<<level + aheadMs // with more time left, it would have entered a higher partition
	}
	if NumberHeader(r, HeaderDue, 0) <= now+aheadMs { // which spares decoding the headers
		return now + aheadMs
	}
	negated, _ := EnvelopeOf(r.Key, r.Headers).AllHeaders()[HeaderXDelay].Int()
	return now + max(0, -negated) + aheadMs
}

// ReleaseTime returns when a record leaves a partition of the delay topic. One that was stamped by a clock far ahead
// leaves at once, and is stamped anew: it would hold up those behind it.
func ReleaseTime(r *batch.Record, level int32, now int64) int64 {
	if r.Timestamp > now+aheadMs {
		return now
	}
	due := NumberHeader(r, HeaderDue, 0)
	latest := r.Timestamp + 1000<<level
	if HeaderValue(r, HeaderLeft) == nil {
		return max(1, min(due, latest))
	}
	// A record with HeaderLeft leaves when that much of its delay remains, unless clocks differ by over slackMs. The time
	// is rounded up to stepMs, the coarsest rounding of a timer within a second, so that a record without a timer does not
	// overtake one that has one.
	const slackMs, stepMs = 1000, 8
	at := max(1, min(due-NumberHeader(r, HeaderLeft, 0), latest+slackMs))
	return (at + stepMs - 1) / stepMs * stepMs
}
