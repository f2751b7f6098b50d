package broker

import "github.com/weirmq/weir/internal/peek"

// PeekPartition is for the simulator. It returns what the broker would answer about a partition if it held its lease.
func (b *Broker) PeekPartition(topic string, n int32) peek.Partition {
	t := b.topics.Live(topic)
	if t == nil {
		return peek.Partition{Fetch: peek.Refused, ListOffsets: peek.Refused}
	}
	return t.Peek(n)
}

// PeekOffset is PeekPartition for the committed offset of a group, which is -1 if it has none.
func (b *Broker) PeekOffset(group, topic string, n int32) (offset int64, answers bool) {
	offsets, err := b.groups.PeekOffsets(group)
	if err != nil || b.topics.Live(topic) == nil {
		return 0, false
	}
	for i := range offsets {
		if offsets[i].Topic == topic && offsets[i].Partition == n {
			return offsets[i].Offset, true
		}
	}
	return -1, true
}
