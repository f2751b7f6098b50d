package leader

import "github.com/weirmq/weir/broker/messaging/queueing/queuedef"

// A position identifies a half message to its producer. From bit 62 down, it has the low 55 bits of the offset, the
// next 6 bits of the offset, and 2 bits of partition. Those 6 bits are zero unless an accepted loss has made the
// offsets jump, so ordinary positions are the offset times 256 plus the partition, as in every release.
const (
	positionBits  = 8 // below the low bits of the offset
	partitionBits = 2 // enough for halfPartitions
	lowOffsetBits = 63 - positionBits

	halfOffsetMax = 1<<(63-partitionBits) - 1
)

var errNoPosition = queuedef.Invalid("accepted losses have raised the offsets of half messages to 2^61, which " +
	"a transaction's id cannot hold; send plain messages, or move the producers and their topics to a new tenant")

func positionOf(partition int32, offset int64) int64 {
	low := offset & (1<<lowOffsetBits - 1)
	high := (offset & halfOffsetMax) >> lowOffsetBits
	return low<<positionBits | high<<partitionBits | int64(partition)
}

func splitPosition(position int64) (partition int32, offset int64) {
	high := (position & (1<<positionBits - 1)) >> partitionBits
	return int32(position & (1<<partitionBits - 1)), high<<lowOffsetBits | position>>positionBits
}
