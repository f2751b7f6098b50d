package remoting

import (
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/controller/metadata"
)

// A client names a message by 63 bits that the broker has given it. In RocketMQ they are an offset in the one log of
// all topics, so a client need not say the topic. weir has two forms, which docs/internals/format/rocketmq.md
// describes.

// position names a record of a known topic or group.
type position struct {
	retry     bool // it is in the group's retry topic, although the client reports the original one
	partition int32
	offset    int64
}

// A packed position has, from bit 62 down: the retry flag, 14 bits of partition and the low 48 bits of the offset.
const (
	offsetBits, partitionBits = 48, 14
	offsetMask                = 1<<offsetBits - 1
)

func (p position) pack() int64 {
	n := int64(p.partition)<<offsetBits | p.offset&offsetMask
	if p.retry {
		n |= 1 << (offsetBits + partitionBits)
	}
	return n
}

func unpack(n int64) position {
	high := n >> offsetBits
	return position{high>>partitionBits != 0, int32(high & (1<<partitionBits - 1)), n & offsetMask}
}

// wholeOffsets returns the offsets of a log that the low bits from a packed position can mean, in ascending order.
// Offsets outgrow those bits only by a jump, such as an accepted loss or an import makes. So a record is near the start
// of one of the log's ranges, or near pulledTo, where its consumer reads. Records on both sides of a jump may be in
// use at once. The result is never empty, and may include offsets that the log does not have.
func wholeOffsets(log metadata.Stream, low, pulledTo int64) []int64 {
	nearStart := nearestOffset(low, log.LogStart)
	offsets := []int64{nearStart, nearestOffset(low, pulledTo)}
	for _, r := range log.Ranges {
		offsets = append(offsets, nearestOffset(low, r.Start))
	}
	offsets = slices.DeleteFunc(offsets, func(offset int64) bool { return isGone(log, offset) })
	if len(offsets) == 0 {
		return []int64{nearStart}
	}
	slices.Sort(offsets)
	return slices.Compact(offsets)
}

// nearestOffset returns the offset with these low bits that is closest to another offset.
func nearestOffset(low, to int64) int64 {
	from := max(to-offsetMask/2, 0)
	return from + (low-from)&offsetMask
}

// isGone reports whether an offset is before the start of a log, or between two of its ranges.
func isGone(log metadata.Stream, offset int64) bool {
	next := slices.IndexFunc(log.Ranges, func(r metadata.Range) bool { return offset < r.Start })
	return offset < log.LogStart || next == 0 || next > 0 && offset >= log.Ranges[next-1].End
}

// logOf returns the stream of a queue, or an empty one if this broker does not know the queue.
func (s *Server) logOf(q queueName) (log metadata.Stream) {
	s.Member.Meta.Read(func(state *metadata.State) {
		t, _ := state.TopicByName(q.topic)
		p, _ := state.Partition(t.ID, q.partition)
		log, _ = state.Stream(p.Stream)
	})
	return log
}

// streamPosition names a record of any topic. Each partition has a stream, whose id the cluster never uses again.
type streamPosition struct {
	stream uint64
	offset int64
}

const (
	streamBits, streamOffsetBits = 24, 36
	// streamMark fills bits 62 to 60, above the stream and the offset, and tells the two forms apart. In a packed position
	// those bits would mean a partition beyond metadata.MaxPartitions.
	streamMark = 0b011
)

func (p streamPosition) pack() (n int64, fits bool) {
	fits = p.stream > 0 && p.stream < 1<<streamBits && p.offset < 1<<streamOffsetBits
	return (streamMark<<streamBits|int64(p.stream))<<streamOffsetBits | p.offset, fits
}

func unpackStream(n int64) (_ streamPosition, marked bool) {
	high := n >> streamOffsetBits
	marked = high>>streamBits == streamMark
	return streamPosition{uint64(high & (1<<streamBits - 1)), n & (1<<streamOffsetBits - 1)}, marked
}

// numbering gives the records of one queue the numbers by which clients name them.
type numbering struct {
	retry     bool
	partition int32
	stream    uint64 // 0 if the records get no streamPosition
}

// numberingOf returns the numbering of a queue. topic is the client's name for it. A retry topic needs no stream,
// because the group implies the topic.
func (s *Server) numberingOf(topic string, p forward.Partition) numbering {
	n := numbering{retry: strings.HasPrefix(topic, retryPrefix), partition: p.Index}
	if n.retry {
		return n
	}
	s.Member.Meta.Read(func(state *metadata.State) {
		found, _ := state.Partition(p.Topic, p.Index) // a deleted topic has stream 0
		n.stream = found.Stream
	})
	return n
}

func (n numbering) of(offset int64) int64 {
	if packed, fits := (streamPosition{n.stream, offset}).pack(); fits {
		return packed
	}
	return position{n.retry, n.partition, offset}.pack()
}

func (s *Server) partitionOfStream(stream uint64) (_ forward.Partition, exists bool) {
	var found metadata.Partition
	s.Member.Meta.Read(func(state *metadata.State) { found, exists = state.PartitionOf(stream) })
	return forward.Partition{Topic: found.Topic, Index: found.Partition}, exists
}
