package replica

import (
	"maps"
	"slices"
	"uuid"

	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// A deleted topic that can be undeleted (rule 126) leaves the view of requests like any other. But the engine goes on
// uploading its records, and the coordinators keep its offsets, until it is purged.

// keptTopics are the deleted topics that are not purged, each with only its name, its id and its streams.
type keptTopics map[uuid.UUID]*Topic

func isKept(t *Topic) bool { return t.keep }

// update follows what look has returned, and returns the topics that have been purged.
func (k keptTopics) update(s *metadata.State, changed []seenTopic, absent []uuid.UUID, all bool) (purged []*Topic) {
	for i := range changed {
		delete(k, changed[i].ID)
	}
	if all {
		absent = slices.SortedFunc(maps.Keys(k), uuid.UUID.Compare)
		for _, t := range s.KeptTopics() {
			absent = append(absent, t.ID)
		}
	}
	for _, id := range absent {
		stored, exists := s.StoredTopic(id)
		switch {
		case stored.Deleted:
			k[id] = &Topic{Name: stored.Name, ID: id, Partitions: make([]Assignment, len(stored.Streams))}
			for i, stream := range stored.Streams {
				k[id].Partitions[i].stream = stream
			}
		case !exists && k[id] != nil:
			purged = append(purged, k[id])
			delete(k, id)
		}
	}
	return purged
}

// toForget returns the topics of gone that are not kept. For a kept one it returns only its name, because an offset
// that was stored without a topic id would otherwise count for the next topic of that name.
func (k keptTopics) toForget(gone []*Topic) []*Topic {
	list := slices.Clone(gone)
	for i, t := range list {
		if k[t.ID] != nil {
			list[i] = &Topic{Name: t.Name}
		}
	}
	return list
}

// dropEarlierLives removes the topics from the view that were deleted and undeleted since the last change. They then
// appear as new ones, and nothing of their last deletion is taken for the next.
func (mgr *Manager) dropEarlierLives(sc *host.Scope, changed []seenTopic) error {
	c := &change{index: mgr.topics.appliedIndex()}
	for i := range changed {
		before := mgr.topics.ByID(changed[i].ID)
		if before != nil && before.undeletes != changed[i].Undeletes {
			c.gone = append(c.gone, before)
		}
	}
	if len(c.gone) == 0 {
		return nil
	}
	if err := mgr.schedule.apply(sc, c); err != nil {
		return err
	}
	return mgr.schedule.delete(sc, c)
}

// KeptMarker returns a marker as the metadata keeps it for a partition of a deleted topic.
func KeptMarker(index int32, m partition.Marker) *metadatapb.KeptMarker {
	return &metadatapb.KeptMarker{
		Partition: index, ProducerId: m.ProducerID, ProducerEpoch: int32(m.ProducerEpoch), Commit: m.Commit,
		CoordinatorEpoch: m.CoordinatorEpoch, Ordinal: m.Ordinal,
	}
}

// MarkerOf undoes KeptMarker.
func MarkerOf(m *metadatapb.KeptMarker) partition.Marker {
	return partition.Marker{
		ProducerID: m.GetProducerId(), ProducerEpoch: int16(m.GetProducerEpoch()), Commit: m.GetCommit(),
		CoordinatorEpoch: m.GetCoordinatorEpoch(), Ordinal: m.GetOrdinal(),
	}
}

// MissedMarker returns the one among a partition's kept markers that ends t. The markers stay in the metadata, so it
// leaves out those that the partition has had, and those from before the undeletion that t follows.
func MissedMarker(t OpenTransaction, kept []*metadatapb.KeptMarker) (_ partition.Marker, found bool) {
	for _, m := range kept {
		beganBefore := m.GetEnd() == 0 || t.First < m.GetEnd()
		if m.GetProducerId() == t.Abort.ProducerID && m.GetOrdinal() >= t.Abort.Ordinal && beganBefore {
			return MarkerOf(m), true
		}
	}
	return partition.Marker{}, false
}

// writeKeptMarkers ends the transactions that were decided while the topic was deleted. It runs before the partition
// takes requests, or the producer's next marker would end those transactions too.
func (p *Partition) writeKeptMarkers(sc *host.Scope) error {
	open := p.OpenTransactions()
	if len(open) == 0 {
		return nil
	}
	var kept []*metadatapb.KeptMarker
	p.ps.meta.Read(func(s *metadata.State) { kept = s.KeptMarkers(p.topic, p.Index) })
	for _, t := range open {
		m, found := MissedMarker(t, kept)
		if !found {
			continue
		}
		probe.Hit(probe.BrokerKeptMarker)
		p.mu.Lock()
		data, err := p.log.MarkerBatch(m, p.ps.h.Wall().UnixMilli())
		p.mu.Unlock()
		if err != nil {
			return err
		}
		// A marker that the log refuses is obsolete, and an append that fails closes the partition (rule 30).
		a := &Append{Done: markerDone(func(error) {}), NoWait: true, part: p, data: data}
		a.Submit(sc, 0)
	}
	return nil
}
