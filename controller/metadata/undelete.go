package metadata

import (
	"cmp"
	"maps"
	"slices"
	"uuid"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// This file keeps deleted topics, so that they can be brought back (rule 126):
//
//	live ─MarkDeleting with keep─▶ deleting ─DeleteTopic─▶ deleted ─PurgeTopic─▶ gone
//	  ▲                                                       │
//	  └────────────────────UndeleteTopic──────────────────────┘
//
// A deleted topic has given up its name, and no range of it is opened. Its streams stay as they are, so uploads,
// recoveries and merges treat them like any other. Only the accessors of this file return such a topic.

func (t *topic) deleted() bool { return t.retained.GetDeleted() }

// retain replaces t.retained by a changed copy, because clones of the state share it.
func (t *topic) retain(change func(*metadatapb.Retained)) {
	next := proto.CloneOf(cmp.Or(t.retained, &metadatapb.Retained{}))
	change(next)
	t.retained = next
	if proto.Size(next) == 0 {
		t.retained = nil
	}
}

func (t *topic) hasValidRetained(level Level) bool {
	r := t.retained
	if r == nil {
		return true
	}
	inRange := !slices.ContainsFunc(r.GetMarkers(), t.lacksPartitionOf)
	return level >= LevelPipelining && proto.Size(r) > 0 && (t.deleting || !r.GetKeep()) &&
		(r.GetKeep() || !r.GetDeleted()) && inRange && rising(r.GetMarkers(), compareMarkers)
}

func (t *topic) lacksPartitionOf(m *metadatapb.KeptMarker) bool {
	return m.GetPartition() < 0 || int(m.GetPartition()) >= len(t.streams)
}

func concernsUndeletion(cmd *metadatapb.Command) bool {
	return cmd.GetMarkDeleting().GetKeep() || cmd.GetUndeleteTopic() != nil || cmd.GetPurgeTopic() != nil ||
		cmd.GetKeepMarkers() != nil
}

// indexTopic adds t to the derived tables in which its state puts it.
func (s *State) indexTopic(t *topic) {
	if t.retained.GetKeep() {
		s.kept[t.id] = true
	}
	if t.deleted() {
		return
	}
	s.names[t.nameKey()] = t.id
	if t.deleting {
		s.deleting[t.id] = true
	}
}

// unindexTopic undoes indexTopic.
func (s *State) unindexTopic(t *topic) {
	delete(s.kept, t.id)
	delete(s.deleting, t.id)
	if !t.deleted() { // otherwise the name may be another topic's by now
		delete(s.names, t.nameKey())
	}
}

// trackClosed notes that the last range of st is closed. The streams of deleted topics wait for no owner, and would
// make every search for such streams slower.
func (s *State) trackClosed(st *stream) {
	if !s.topics[st.topic].deleted() {
		s.unowned.set(st.id, true)
	}
}

func (s *State) setKeep(t *topic, keep bool) {
	if keep == t.retained.GetKeep() {
		return
	}
	s.unindexTopic(t)
	t.retain(func(r *metadatapb.Retained) { r.Keep = keep })
	s.indexTopic(t)
}

// hideTopic completes a deletion that can be undone.
func (s *State) hideTopic(t *topic, ms int64) {
	s.unindexTopic(t)
	t.retain(func(r *metadatapb.Retained) {
		r.Deleted = true
		r.DeletedMs = ms
	})
	s.indexTopic(t)
	for _, id := range t.streams {
		s.unowned.remove(id)
		delete(s.pins, id)
	}
}

func (s *State) storedTopic(b []byte) *topic {
	id, _ := uuidOf(b)
	return s.topics[id]
}

func (s *State) undeleteTopic(c *metadatapb.UndeleteTopic) *metadatapb.Result {
	t := s.storedTopic(c.GetId())
	switch {
	case t != nil && t.retained.GetUndeletes() > c.GetUndeletes(): // a retry
		return t.answer()
	case t == nil || !t.deleted() || t.retained.GetUndeletes() != c.GetUndeletes():
		return refuse(metadatapb.Refusal_REFUSAL_UNKNOWN_TOPIC, "the deleted topic has been purged")
	}
	if other, taken := topicNamed(s, t.name, HasExactName(t.configs)); taken {
		return refuse(metadatapb.Refusal_REFUSAL_TOPIC_EXISTS, "topic %s already exists", s.topics[other].name)
	}
	if refused := checkPartitionLimit(s, c.GetLimit(), len(t.streams)); refused != nil {
		return refused
	}
	markers, bounded := s.boundMarkers(t)
	if !bounded {
		return refuse(metadatapb.Refusal_REFUSAL_UNCONFIRMED, "a WAL of topic %s is being recovered; try again", t.name)
	}
	s.unindexTopic(t)
	t.deleting = false
	t.retained = &metadatapb.Retained{Undeletes: c.GetUndeletes() + 1, Markers: markers}
	s.indexTopic(t)
	s.reopenTopic(t)
	return t.answer()
}

// boundMarkers returns the kept markers of t with their ends set, so that none ends a transaction that begins after the
// undeletion. It reports false while such an end is unknown.
func (s *State) boundMarkers(t *topic) (markers []*metadatapb.KeptMarker, _ bool) {
	for _, m := range t.retained.GetMarkers() {
		if m.GetEnd() == 0 {
			st := s.streams.get(t.streams[m.GetPartition()])
			if st.last().end == Open {
				return nil, false
			}
			m = proto.CloneOf(m)
			m.End = st.nextStart()
		}
		if m.GetEnd() > 0 { // an empty partition has no transaction to end
			markers = append(markers, m)
		}
	}
	return markers, true
}

// reopenTopic gives the closed partitions of t leaders. If no broker can take them, they wait for OpenRange. A range
// that is still open belongs to a WAL in recovery, whose holder opens the next.
func (s *State) reopenTopic(t *topic) {
	var closed []*stream
	for _, id := range t.streams {
		st := s.streams.get(id)
		if st.last().end == Open {
			continue
		}
		s.trackClosed(st)
		if !st.blocked(st.last().epoch) {
			closed = append(closed, st)
		}
	}
	const anyBroker = -1
	targets, _ := s.takers(t, slices.Repeat([]int32{anyBroker}, len(closed)), true)
	for i, w := range targets {
		s.openOn(closed[i], closed[i].nextStart(), w)
		s.dropUnusedRanges(closed[i], 1)
	}
}

// purgeTopic does nothing if the deletion that it names was undone, so that a late command removes no live topic.
func (s *State) purgeTopic(c *metadatapb.PurgeTopic, ms int64) *metadatapb.Result {
	t := s.storedTopic(c.GetId())
	switch {
	case t == nil:
	case !t.deleting || t.retained.GetUndeletes() != c.GetUndeletes():
		return refuse(metadatapb.Refusal_REFUSAL_NOT_DELETING, "topic %s has been undeleted", t.name)
	case t.deleted():
		s.removeTopic(t, ms)
	default:
		s.setKeep(t, false)
	}
	return &metadatapb.Result{}
}

func compareMarkers(a, b *metadatapb.KeptMarker) int {
	return cmp.Or(cmp.Compare(a.GetPartition(), b.GetPartition()), cmp.Compare(a.GetProducerId(), b.GetProducerId()),
		cmp.Compare(a.GetOrdinal(), b.GetOrdinal()))
}

// keepMarkers refuses a topic that is live again, because a leader reads the kept markers only when it opens.
func (s *State) keepMarkers(c *metadatapb.KeepMarkers) *metadatapb.Result {
	t := s.storedTopic(c.GetId())
	switch {
	case t == nil:
		return &metadatapb.Result{}
	case !t.deleting:
		return refuse(metadatapb.Refusal_REFUSAL_NOT_DELETING, "topic %s has been undeleted", t.name)
	case slices.ContainsFunc(c.GetMarkers(), t.lacksPartitionOf):
		return invalid("a marker names a partition that topic %s does not have", t.name)
	}
	t.retain(func(r *metadatapb.Retained) {
		all := append(r.GetMarkers(), proto.CloneOf(c).GetMarkers()...)
		// Of the copies of one marker, that of the latest coordinator stays, because a partition may have fenced the others.
		slices.SortStableFunc(all, func(a, b *metadatapb.KeptMarker) int {
			return cmp.Or(compareMarkers(a, b), cmp.Compare(b.GetCoordinatorEpoch(), a.GetCoordinatorEpoch()))
		})
		r.Markers = slices.CompactFunc(all, func(a, b *metadatapb.KeptMarker) bool { return compareMarkers(a, b) == 0 })
	})
	return &metadatapb.Result{}
}

// KeptMarkers returns the transaction markers that a partition missed while its topic was deleted, by producer id and
// ordinal. The caller must not change them.
func (s *State) KeptMarkers(topic uuid.UUID, partition int32) []*metadatapb.KeptMarker {
	t := s.topics[topic]
	if t == nil {
		return nil
	}
	all := t.retained.GetMarkers()
	from := func(partition int32) int {
		at, _ := slices.BinarySearchFunc(all, partition, func(m *metadatapb.KeptMarker, partition int32) int {
			return cmp.Compare(m.GetPartition(), partition)
		})
		return at
	}
	return all[from(partition):from(partition+1)]
}

// StoredTopic is Topic, but also returns a deleted topic that is not purged.
func (s *State) StoredTopic(id uuid.UUID) (Topic, bool) {
	t := s.topics[id]
	if t == nil {
		return Topic{}, false
	}
	return t.view(), true
}

// KeptTopics returns, by id, the topics whose deletion can be undone, including those that are still being deleted.
func (s *State) KeptTopics() []Topic {
	var list []Topic
	for _, id := range slices.SortedFunc(maps.Keys(s.kept), uuid.UUID.Compare) {
		list = append(list, s.topics[id].view())
	}
	return list
}

// StoredTopics returns Topics, followed by the deleted topics that are not purged. Every stream belongs to one of them.
func (s *State) StoredTopics() []Topic {
	return append(s.Topics(), slices.DeleteFunc(s.KeptTopics(), func(t Topic) bool { return !t.Deleted })...)
}

// LivePartitions counts the partitions of the topics that are neither deleted nor being deleted.
func LivePartitions(s *State) int {
	n := s.streams.count
	for id := range s.deleting {
		n -= len(s.topics[id].streams)
	}
	for id := range s.kept {
		if !s.deleting[id] {
			n -= len(s.topics[id].streams)
		}
	}
	return n
}
