package broker

import (
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/peek"
)

// PeekPartition is for the simulator. It returns what the broker would answer about a partition if it held its lease.
func (b *Broker) PeekPartition(topic string, n int32) peek.Partition {
	t := b.topics.Live(topic)
	if t == nil {
		return peek.Partition{Fetch: peek.Refused, ListOffsets: peek.Refused}
	}
	return t.Peek(n)
}

// PeekOffsets is PeekPartition for a group's committed offsets in a topic. The function returns -1 for a partition
// without one, and is nil if the broker would refuse.
func (b *Broker) PeekOffsets(groupID, topic string) func(partition int32) int64 {
	offsets, err := b.groups.PeekOffsets(groupID)
	if err != nil || b.topics.Live(topic) == nil {
		return nil
	}
	return offsetsIn(topic, offsets)
}

// PeekProducerEpoch is PeekPartition for a transactional id. The epoch is -1 if its coordinator does not know the id.
func (b *Broker) PeekProducerEpoch(transactionalID string) (epoch int16, answers bool) {
	producer, err := b.txns.PeekProducer(transactionalID)
	return producer.Epoch, err == nil
}

func offsetsIn(topic string, offsets []group.Offset) func(partition int32) int64 {
	return func(partition int32) int64 {
		for i := range offsets {
			if offsets[i].Topic == topic && offsets[i].Partition == partition {
				return offsets[i].Offset
			}
		}
		return -1
	}
}

// PeekReadLease reports whether a broker on an object WAL would answer a fetch without asking the controllers or the
// store. It is for the simulator's checkers.
func (b *Broker) PeekReadLease() bool { return b.storage.HoldsReadLease() }
