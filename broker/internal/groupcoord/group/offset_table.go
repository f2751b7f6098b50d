package group

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/weirmq/weir/internal/stamp"
)

// offsetTable holds the committed offsets of one group, sorted by topic name and id. Most groups have few offsets, for
// which a map would take ten times the memory.
type offsetTable []topicOffsets

type topicOffsets struct {
	name       string
	id         [16]byte
	partitions []partitionOffset // sorted; never empty
}

type partitionOffset struct {
	partition, leaderEpoch     int32
	offset, committed, expires int64
	metadata                   string
	// repeatedAfter is the milliseconds from committed to the latest repeated commit. No record or snapshot has it.
	repeatedAfter int32
	seen          stamp.Seen // by Expire, since the latest commit
}

func (t offsetTable) findTopic(p Part) (int, bool) {
	return slices.BinarySearchFunc(t, p, func(x topicOffsets, p Part) int {
		return cmp.Or(cmp.Compare(x.name, p.Topic), bytes.Compare(x.id[:], p.TopicID[:]))
	})
}

func (t *topicOffsets) find(partition int32) (int, bool) {
	return slices.BinarySearchFunc(t.partitions, partition, func(x partitionOffset, partition int32) int {
		return cmp.Compare(x.partition, partition)
	})
}

func (t *topicOffsets) at(i int) Offset {
	x := &t.partitions[i]
	return Offset{
		Topic: t.name, TopicID: t.id, Partition: x.partition, Offset: x.offset, LeaderEpoch: x.leaderEpoch,
		Metadata: x.metadata, Committed: x.committed, Expires: x.expires,
	}
}

func (t offsetTable) get(p Part) (Offset, bool) {
	i, found := t.findTopic(p)
	if !found {
		return Offset{}, false
	}
	j, found := t[i].find(p.Partition)
	if !found {
		return Offset{}, false
	}
	return t[i].at(j), true
}

// entry returns the element of a partition that has an offset.
func (t offsetTable) entry(p Part) *partitionOffset {
	i, _ := t.findTopic(p)
	j, _ := t[i].find(p.Partition)
	return &t[i].partitions[j]
}

// put stores o, and returns the offset that it replaces.
func (t *offsetTable) put(o Offset) (old Offset, replaced bool) {
	i, found := t.findTopic(o.Part())
	if !found {
		*t = slices.Insert(*t, i, topicOffsets{name: o.Topic, id: o.TopicID})
	}
	topic := &(*t)[i]
	x := partitionOffset{o.Partition, o.LeaderEpoch, o.Offset, o.Committed, o.Expires, o.Metadata, 0, 0}
	j, found := topic.find(o.Partition)
	if !found {
		topic.partitions = slices.Insert(topic.partitions, j, x)
		return Offset{}, false
	}
	old = topic.at(j)
	topic.partitions[j] = x
	return old, true
}

// remove deletes an offset and returns it. Delete many offsets in descending order, which moves the fewest elements.
func (t *offsetTable) remove(p Part) (old Offset, removed bool) {
	i, found := t.findTopic(p)
	if !found {
		return Offset{}, false
	}
	topic := &(*t)[i]
	j, found := topic.find(p.Partition)
	if !found {
		return Offset{}, false
	}
	old = topic.at(j)
	topic.partitions = deleteAt(topic.partitions, j)
	if topic.partitions == nil {
		*t = deleteAt(*t, i)
	}
	return old, true
}

// deleteAt deletes an element, and releases the memory of a list that has become much shorter.
func deleteAt[T any](list []T, i int) []T {
	list = slices.Delete(list, i, i+1)
	switch {
	case len(list) == 0:
		return nil
	case len(list) < cap(list)/4:
		return slices.Clone(list)
	}
	return list
}

func (t offsetTable) count() (n int) {
	for i := range t {
		n += len(t[i].partitions)
	}
	return n
}

// all yields the offsets by topic name, topic id and partition.
func (t offsetTable) all(yield func(Offset) bool) {
	for i := range t {
		for j := range t[i].partitions {
			if !yield(t[i].at(j)) {
				return
			}
		}
	}
}
