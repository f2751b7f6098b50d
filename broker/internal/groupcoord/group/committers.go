package group

import (
	"maps"
	"slices"
)

// Bytes of heap in Store.committers.
const (
	committedTopicCost = 64
	committerCost      = 24
)

func (s *Store) addCommitter(topic, id string) {
	ids := s.committers[topic]
	if len(ids) == 0 {
		s.overhead += committedTopicCost
	}
	at, _ := slices.BinarySearch(ids, id)
	s.committers[topic] = slices.Insert(ids, at, id)
	s.overhead += committerCost
}

func (s *Store) removeCommitter(topic, id string) {
	at, _ := slices.BinarySearch(s.committers[topic], id)
	s.committers[topic] = deleteAt(s.committers[topic], at)
	s.overhead -= committerCost
	if s.committers[topic] == nil {
		delete(s.committers, topic)
		s.overhead -= committedTopicCost
	}
}

// offsetsOf returns, by group, the partitions of deleted topics that have a committed or pending offset. topics maps
// their names to their ids. An offset that was stored without a topic id matches by name. Only the groups that have
// committed to these topics, and the groups in open transactions, are visited.
func (s *Store) offsetsOf(topics map[string][16]byte) map[string][]Part {
	found := map[string][]Part{}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		for _, id := range s.committers[name] {
			table := s.groups[id].offsets
			for _, topicID := range [][16]byte{{}, topics[name]} {
				if at, has := table.findTopic(Part{Topic: name, TopicID: topicID}); has {
					found[id] = table[at].appendParts(found[id])
				}
			}
		}
	}
	for _, id := range s.groupsInTransactions() {
		for _, p := range s.groups[id].pendingParts() {
			if topicID, deleted := topics[p.Topic]; deleted && (p.TopicID == topicID || p.TopicID == [16]byte{}) {
				found[id] = append(found[id], p)
			}
		}
	}
	return found
}

func (s *Store) groupsInTransactions() (ids []string) {
	for _, producer := range slices.Sorted(maps.Keys(s.open)) {
		ids = append(ids, slices.Sorted(maps.Keys(s.open[producer].groups))...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (t *topicOffsets) appendParts(parts []Part) []Part {
	for _, x := range t.partitions {
		parts = append(parts, Part{Topic: t.name, TopicID: t.id, Partition: x.partition})
	}
	return parts
}
