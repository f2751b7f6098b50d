package group

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/groupcoord/assignor"
)

// TopicPartitions are some partitions of one topic.
type TopicPartitions struct {
	TopicID    [16]byte
	Topic      string // only in descriptions
	Partitions []int32
}

// partitionSet is sorted, has no duplicates, and is never changed in place.
type partitionSet []assignor.Partition

// newPartitionSet returns nil only if topics is nil.
func newPartitionSet(topics []TopicPartitions) partitionSet {
	if topics == nil {
		return nil
	}
	set := partitionSet{}
	for _, t := range topics {
		for _, i := range t.Partitions {
			set = append(set, assignor.Partition{Topic: t.TopicID, Index: i})
		}
	}
	return set.normalized()
}

// normalized turns a list that is being built into a set.
func (s partitionSet) normalized() partitionSet {
	slices.SortFunc(s, assignor.Compare)
	return slices.Compact(s)
}

func (s partitionSet) has(p assignor.Partition) bool {
	_, ok := slices.BinarySearchFunc(s, p, assignor.Compare)
	return ok
}

// split returns the partitions that pass a test, and the others.
func (s partitionSet) split(test func(assignor.Partition) bool) (pass, fail partitionSet) {
	for _, p := range s {
		if test(p) {
			pass = append(pass, p)
		} else {
			fail = append(fail, p)
		}
	}
	return pass, fail
}

// byTopic never returns nil.
func (s partitionSet) byTopic() []TopicPartitions {
	topics := []TopicPartitions{}
	for i, p := range s {
		if i == 0 || p.Topic != s[i-1].Topic {
			topics = append(topics, TopicPartitions{TopicID: p.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.Index)
	}
	return topics
}
