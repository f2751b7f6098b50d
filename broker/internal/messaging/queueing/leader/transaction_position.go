package leader

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/replica"
)

// A position identifies a half message to its producer. From bit 62 down, it has the low 55 bits of the offset, the
// next 6 bits of the offset, and 2 bits of partition. Those 6 bits are zero unless an accepted loss has made the
// offsets jump, so ordinary positions are the offset times 256 plus the partition, as in every release.
// The two highest bits of the offset have no room, so the leader infers them with wholeOffsets.
const (
	positionBits  = 8 // below the low bits of the offset
	partitionBits = 2 // enough for halfPartitions
	lowOffsetBits = 63 - positionBits

	halfOffsetMax = 1<<(63-partitionBits) - 1
)

var errNoPosition = queuedef.Invalid("accepted losses have raised the offsets of half messages to 2^61, which " +
	"the leader of their partition cannot serve; upgrade all brokers, and send the message again")

func positionOf(partition int32, offset int64) int64 {
	low := offset & (1<<lowOffsetBits - 1)
	high := (offset & halfOffsetMax) >> lowOffsetBits
	return low<<positionBits | high<<partitionBits | int64(partition)
}

func splitPosition(position int64) (partition int32, offset int64) {
	high := (position & (1<<positionBits - 1)) >> partitionBits
	return int32(position & (1<<partitionBits - 1)), high<<lowOffsetBits | position>>positionBits
}

// wholeOffsets returns the offsets of a log that the offset from a position can mean. That is one, unless the records
// on two sides of a gap share their low bits. If the log has none of them, it returns the offset as it is.
func wholeOffsets(low, start, end int64, gaps []replica.Gap) (offsets []int64) {
	for high := range int64(1 << partitionBits) {
		offset := high*(halfOffsetMax+1) | low
		isSkipped := slices.ContainsFunc(gaps, func(g replica.Gap) bool { return offset >= g.From && offset < g.To })
		if offset >= start && offset < end && !isSkipped {
			offsets = append(offsets, offset)
		}
	}
	if len(offsets) == 0 {
		return []int64{low}
	}
	return offsets
}
