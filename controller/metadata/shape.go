package metadata

import (
	"cmp"
	"slices"
	"uuid"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// The shape of the cluster is what topics there are, which partitions they have, who serves those and what is
// left of those that nobody can. Most commands commit objects and leave it as it is, so who follows it asks first
// whether it moved. It is not persisted: after a restore everything counts as moved.

// Shape returns the index of the last command that may have changed the shape.
func (s *State) Shape() uint64 { return s.shape }

// shapeChange is one change of a topic's shape.
type shapeChange struct {
	index  uint64
	topic  uuid.UUID
	stream uint64 // the one partition that changed; 0 if anything of the topic may have
}

// keptChanges is how many of the newest changes are known at least: who is further behind looks at all topics. With
// many streams more are kept, so that this costs at most a few visits for each change.
const keptChanges = 4096

// Reshaped returns by id the topics whose shape may have changed after an index, also those that are not there any
// more. all says that it returns all topics there are instead, because what changed is not known that far back. The
// cost is that of what is returned.
func (s *State) Reshaped(after uint64) (ids []uuid.UUID, all bool) {
	if after < s.reshaped {
		ids = make([]uuid.UUID, 0, len(s.topics))
		for id := range s.topics {
			ids = append(ids, id)
		}
		slices.SortFunc(ids, uuid.UUID.Compare)
		return ids, true
	}
	for i := len(s.changes) - 1; i >= 0 && s.changes[i].index > after; i-- {
		ids = append(ids, s.changes[i].topic)
	}
	slices.SortFunc(ids, uuid.UUID.Compare)
	return slices.Compact(ids), false
}

// Changes is Reshaped at a finer grain. If only some partitions of a topic may have changed, as in a move, it returns
// those by topic and number instead of the topic.
func (s *State) Changes(after uint64) (topics []uuid.UUID, partitions []Partition, all bool) {
	if after < s.reshaped {
		topics, all = s.Reshaped(after)
		return topics, nil, all
	}
	for i := len(s.changes) - 1; i >= 0 && s.changes[i].index > after; i-- {
		if p, exists := s.PartitionOf(s.changes[i].stream); exists && !s.topics[p.Topic].deleted() {
			partitions = append(partitions, p)
		} else {
			topics = append(topics, s.changes[i].topic)
		}
	}
	slices.SortFunc(topics, uuid.UUID.Compare)
	partitions = slices.DeleteFunc(partitions, func(p Partition) bool {
		_, whole := slices.BinarySearchFunc(topics, p.Topic, uuid.UUID.Compare)
		return whole
	})
	slices.SortFunc(partitions, func(a, b Partition) int {
		return cmp.Or(a.Topic.Compare(b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return slices.Compact(topics), slices.Compact(partitions), false
}

// reach is what a command may change of the shape.
type reach struct {
	all     bool
	wals    bool     // brokers or WALs, which move Shape even if no partition changes
	topic   []byte   // an id
	topics  [][]byte // further ids
	streams []uint64
}

// reachOf looks at the arguments alone, but for the holes of streams: whether the command is carried out does
// not matter.
func (s *State) reachOf(cmd *metadatapb.Command) reach {
	switch b := cmd.GetBody().(type) {
	case *metadatapb.Command_AllocateProducerIds, *metadatapb.Command_ReportWal, *metadatapb.Command_RaiseLow,
		*metadatapb.Command_ForgetBroker,
		*metadatapb.Command_Forget, *metadatapb.Command_SetEndpoint, *metadatapb.Command_Drain,
		*metadatapb.Command_Deregister, *metadatapb.Command_BeginMove, *metadatapb.Command_ForgetWal,
		*metadatapb.Command_ReplaceObjects, *metadatapb.Command_MeasureObjects, *metadatapb.Command_RecordBackup,
		*metadatapb.Command_AssignNodeId, *metadatapb.Command_ReleaseNodeId, *metadatapb.Command_SetPins,
		*metadatapb.Command_CompactStreams, *metadatapb.Command_AlterEntities,
		*metadatapb.Command_RequestAcceptance, *metadatapb.Command_KeepMarkers:
		return reach{}
	case *metadatapb.Command_CreateWal, *metadatapb.Command_OpenWal, *metadatapb.Command_AssignRecoverer,
		*metadatapb.Command_ReleaseWal, *metadatapb.Command_SetZonalStores:
		return reach{wals: true}
	case *metadatapb.Command_Register:
		return reachOfBroker(s, b.Register.GetBroker())
	case *metadatapb.Command_Fence:
		return reachOfBroker(s, b.Fence.GetBroker())
	case *metadatapb.Command_RecordLoss:
		return reach{streams: s.losses.requestedStreams(b.RecordLoss)}
	case *metadatapb.Command_CommitObject:
		return reach{streams: s.holed(b.CommitObject)}
	case *metadatapb.Command_TrimStream:
		if st := s.streams.get(b.TrimStream.GetStream()); st == nil || !st.holesMayChange(b.TrimStream.GetOffset()) {
			return reach{}
		}
		return reach{streams: []uint64{b.TrimStream.GetStream()}}
	case *metadatapb.Command_TrimStreams:
		return reach{streams: s.trimmedHoles(b.TrimStreams)}
	case *metadatapb.Command_AlterTopicConfig:
		return reach{topic: b.AlterTopicConfig.GetId()}
	case *metadatapb.Command_SealAndOpen:
		return reach{streams: []uint64{b.SealAndOpen.GetStream()}}
	case *metadatapb.Command_OpenRange:
		return reach{streams: []uint64{b.OpenRange.GetStream()}}
	case *metadatapb.Command_AlterRanges:
		return reachOfRanges(b.AlterRanges)
	case *metadatapb.Command_MarkHole:
		return reach{streams: []uint64{b.MarkHole.GetStream()}}
	case *metadatapb.Command_Quarantine:
		return reach{streams: []uint64{b.Quarantine.GetStream()}}
	case *metadatapb.Command_AcceptLoss:
		return reach{streams: []uint64{b.AcceptLoss.GetStream()}}
	case *metadatapb.Command_SealRecovered:
		var r reach
		for _, e := range b.SealRecovered.GetEntries() {
			r.streams = append(r.streams, e.GetStream())
		}
		return r
	case *metadatapb.Command_CreateTopic:
		return reach{topic: b.CreateTopic.GetId()}
	case *metadatapb.Command_CreatePartitions:
		return reach{topic: b.CreatePartitions.GetId()}
	case *metadatapb.Command_AlterImports:
		return reachOfImports(b.AlterImports)
	case *metadatapb.Command_SetReplicas:
		var r reach
		for _, t := range b.SetReplicas.GetTopics() {
			r.topics = append(r.topics, t.GetId())
		}
		return r
	}
	return reachOfDeletion(cmd)
}

// reachOfDeletion is the end of reachOf.
func reachOfDeletion(cmd *metadatapb.Command) reach {
	switch b := cmd.GetBody().(type) {
	case *metadatapb.Command_MarkDeleting:
		return reach{topic: b.MarkDeleting.GetId()}
	case *metadatapb.Command_DeleteTopic:
		return reach{topic: b.DeleteTopic.GetId()}
	case *metadatapb.Command_UndeleteTopic:
		return reach{topic: b.UndeleteTopic.GetId()}
	case *metadatapb.Command_PurgeTopic:
		return reach{topic: b.PurgeTopic.GetId()}
	}
	return reach{all: true}
}

// reachOfBroker is the reach of the end of a broker's epoch: the partitions that it leads.
func reachOfBroker(s *State, id int32) reach {
	r := reach{wals: true}
	for _, w := range s.sortedWals() {
		if w.held && w.holder == id && w.resumed {
			for _, open := range s.OpenOn(w.id) {
				r.streams = append(r.streams, open.Stream)
			}
		}
	}
	return r
}

// holed returns the streams of a commit whose holes may change.
func (s *State) holed(c *metadatapb.CommitObject) (ids []uint64) {
	for _, e := range c.GetEntries() {
		if st := s.streams.get(e.GetStream()); st != nil && st.holesMayChange(0) {
			ids = append(ids, st.id)
		}
	}
	return ids
}

// holesMayChange reports whether a commit, or a trim to offset, can affect a hole. Accepted holes, which a restore
// leaves in every stream, stay as they are until the log start offset passes them.
func (st *stream) holesMayChange(offset int64) bool {
	return slices.ContainsFunc(st.holes, func(h *hole) bool { return !h.accepted || h.to <= max(offset, st.logStart) })
}

// reshape notes that the command of the current index has been applied.
func (s *State) reshape(r reach) {
	if r.all {
		s.reshaped = s.index
	}
	for _, topic := range append(r.topics, r.topic) {
		if id, ok := uuidOf(topic); ok {
			s.changed(id, 0)
		}
	}
	for _, id := range r.streams {
		if st := s.streams.get(id); st != nil {
			s.changed(st.topic, id)
		}
	}
	if r.all || r.wals || r.topic != nil || len(r.topics)+len(r.streams) > 0 {
		s.shape = s.index
	}
}

// changed notes a topic, or one stream of it, whose shape the current command may have changed.
func (s *State) changed(topic uuid.UUID, stream uint64) {
	if kept := max(keptChanges, s.streams.count/4); len(s.changes) >= 2*kept {
		dropped := len(s.changes) - kept
		s.reshaped = max(s.reshaped, s.changes[dropped-1].index)
		s.changes = s.changes[:copy(s.changes, s.changes[dropped:])]
	}
	s.changes = append(s.changes, shapeChange{s.index, topic, stream})
}
