package metadata

import (
	"cmp"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/invariant"
)

// export copies the state into its message, every list sorted by its key. It leaves topics and streams to
// appendPartitions, and returns the ordinals of the objects for that; nil if references are not packed.
func (s *State) export() (*metadatapb.Snapshot, map[ObjectID]int) {
	p := &metadatapb.Snapshot{
		Index: s.index, Term: s.term, ClusterId: bytesOf(s.cluster), Format: s.format,
		NextBrokerEpoch: s.nextBrokerEpoch, NextStream: s.nextStream, NextProducerId: s.nextProducer,
		WalStore: s.walStore.Message(),
	}
	for _, b := range s.Brokers() {
		p.Brokers = append(p.Brokers, s.brokers[b.ID].export())
	}
	for _, w := range s.sortedWals() {
		x := w.export()
		if b := s.brokers[w.broker]; b == nil || b.disk != w.disk {
			x.Disk = bytesOf(w.disk)
		}
		p.Wals = append(p.Wals, x)
	}
	ids := make([]ObjectID, 0, len(s.objects))
	for id := range s.objects {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, ObjectID.Compare)
	var ordinals map[ObjectID]int
	if s.level >= LevelStorage {
		p.Level, ordinals = uint32(s.level), ordinalsOf(ids)
		p.BackupIndex, p.BackupFailed = s.backup.index, s.backup.failed
	}
	for _, id := range ids {
		p.Objects = append(p.Objects, s.objects[id].export(id, ordinals != nil))
	}
	p.NodeIds, p.Entities = s.exportNodeIDs(), s.entities.export()
	p.Forgotten = s.forgotten.export()
	p.Losses = s.losses.export()
	return p, ordinals
}

// The fields of metadatapb.Snapshot that appendPartitions writes.
const (
	topicsField  protowire.Number = 10
	streamsField protowire.Number = 11
)

// appendPartitions appends the topics and streams of a Snapshot message. One message serves each list, because a
// message for every partition would take more memory than the state.
func appendPartitions(b []byte, s *State, ordinals map[ObjectID]int) []byte {
	var topicState metadatapb.TopicState
	for _, t := range topicsByID(s) {
		t.exportTo(&topicState)
		b = appendField(b, topicsField, &topicState)
	}
	var streamState metadatapb.StreamState
	for _, id := range s.sortedStreams() {
		s.streams.get(id).exportTo(&streamState, ordinals)
		streamState.Move = s.moves[id].export()
		if broker, pinned := s.pins[id]; pinned {
			streamState.Pin = new(broker)
		}
		b = appendField(b, streamsField, &streamState)
	}
	return b
}

func topicsByID(s *State) []*topic {
	type keyed struct { // with the start of the id, most comparisons need not load the topic
		prefix uint64
		topic  *topic
	}
	sorted := make([]keyed, 0, len(s.topics))
	for id, t := range s.topics {
		sorted = append(sorted, keyed{binary.BigEndian.Uint64(id[:]), t})
	}
	slices.SortFunc(sorted, func(a, b keyed) int {
		if a.prefix != b.prefix {
			return cmp.Compare(a.prefix, b.prefix)
		}
		return a.topic.id.Compare(b.topic.id)
	})
	topics := make([]*topic, len(sorted))
	for i, x := range sorted {
		topics[i] = x.topic
	}
	return topics
}

func appendField(b []byte, number protowire.Number, m proto.Message) []byte {
	b = protowire.AppendTag(b, number, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(proto.Size(m)))
	b, err := proto.MarshalOptions{Deterministic: true, UseCachedSize: true}.MarshalAppend(b, m)
	invariant.Check(err == nil, invariant.Contract, "a message of ours cannot be encoded")
	return b
}

// splitAtTopics cuts an encoded Snapshot message where its topics belong. Fields are encoded by ascending number.
func splitAtTopics(message []byte) (head, tail []byte) {
	for tail = message; len(tail) > 0; {
		number, _, n := protowire.ConsumeField(tail)
		if number > topicsField {
			break
		}
		tail = tail[n:]
	}
	return message[:len(message)-len(tail)], tail
}

// export of no move is an absent field.
func (m *move) export() *metadatapb.MoveState {
	if m == nil {
		return nil
	}
	return &metadatapb.MoveState{
		From: m.from, FromEpoch: m.fromEpoch, To: m.target(), ToEpoch: m.toEpoch, Begun: m.begun,
	}
}

func (b *broker) export() *metadatapb.BrokerState {
	p := &metadatapb.BrokerState{
		Id: b.id, Epoch: b.epoch, Live: b.live, Nonce: bytesOf(b.nonce), Disk: bytesOf(b.disk), Low: b.low,
		ProducerNonce: bytesOf(b.producerNonce), ProducerFirst: b.producerFirst, ProducerCount: b.producerCount,
		Rack: b.rack, Address: b.address, Draining: b.draining, Deregistered: b.deregistered,
		FencedDraining: b.fencedDraining,
	}
	for _, e := range b.endpoints {
		p.Endpoints = append(p.Endpoints, &metadatapb.Endpoint{Listener: e.Listener, Host: e.Host, Port: e.Port})
	}
	for _, x := range b.spent {
		p.Spent = append(p.Spent, &metadatapb.Span{From: x.from, To: x.to})
	}
	return p
}

func (w *wal) export() *metadatapb.WalRecord {
	return &metadatapb.WalRecord{
		Id: bytesOf(w.id), Broker: w.broker, Volume: bytesOf(w.volume), Capacity: w.capacity, State: w.state,
		Generation: w.generation, Held: w.held, Holder: w.holder, HolderEpoch: w.holderEpoch,
		Resumed: w.resumed, Lost: w.lost, Trim: w.trim, Durable: w.durable, Clean: w.clean, Opened: w.opened,
		Kind: w.kind, Deleted: w.deleted, Rack: w.rack, Store: w.store.Message(), Zonal: w.zonal.message(),
	}
}

// exportTo overwrites p, which then shares memory with t. It reuses the settings that p has had.
func (t *topic) exportTo(p *metadatapb.TopicState) {
	configs := slices.Grow(p.GetConfigs()[:0], len(t.configs))[:len(t.configs)]
	*p = metadatapb.TopicState{
		Id: t.id[:], Name: t.name, Nonce: t.nonce[:], Streams: t.streams,
		Deleting: t.deleting, GrowNonce: bytesOf(t.growNonce), ConfigVersion: t.configVersion,
		Replicas: t.replicas.export(), Configs: configs, Imported: t.imported, Retained: t.retained,
	}
	for i, c := range t.configs {
		if configs[i] == nil {
			configs[i] = &metadatapb.Config{}
		}
		*configs[i] = metadatapb.Config{Key: c.Key, Value: c.Value}
	}
}

// exportTo overwrites p, which then shares memory with st. It reuses the ranges that p has had.
func (st *stream) exportTo(p *metadatapb.StreamState, ordinals map[ObjectID]int) {
	ranges := slices.Grow(p.GetRanges()[:0], len(st.ranges))[:len(st.ranges)]
	*p = metadatapb.StreamState{
		Id: st.id, Topic: st.topic[:], Partition: st.partition, LogStart: st.logStart, LeaderEpoch: st.epoch,
		Compaction: st.compaction.export(), StateLosses: st.stateLosses, Ranges: ranges,
		StableAt: st.stableAt, FirstTimestamp: st.firstTimestamp,
	}
	for i, r := range st.ranges {
		if ranges[i] == nil {
			ranges[i] = &metadatapb.RangeState{}
		}
		x := ranges[i]
		*x = metadatapb.RangeState{
			LeaderEpoch: r.epoch, Wal: r.wal[:], Generation: r.generation, Start: r.start, End: r.end,
			Committed: r.committed, Checkpoint: r.checkpoint.proto(), CheckpointAt: r.checkpointAt,
			PackedObjects: x.GetPackedObjects()[:0],
		}
		if ordinals != nil {
			r.pack(x, ordinals)
			continue
		}
		for _, o := range r.refs.all() {
			x.Objects = append(x.Objects, &metadatapb.ObjectRef{
				Start: o.start, End: o.end, MaxTimestamp: o.maxTimestamp, Object: o.object.proto(),
			})
		}
	}
	for _, h := range st.holes {
		p.Holes = append(p.Holes, &metadatapb.HoleState{
			LeaderEpoch: h.epoch, Wal: bytesOf(h.wal), From: h.from, To: h.to, Why: h.why,
			Accepted: h.accepted, Operator: h.operator, Quarantine: h.quarantine.proto(),
		})
	}
}

func (o *object) export(id ObjectID, packed bool) *metadatapb.ObjectState {
	p := &metadatapb.ObjectState{
		Id: id.proto(), Size: o.size, Crc: o.crc, Entries: o.entries, Verdicts: o.verdicts,
		DestroyedIndex: o.destroyedIndex, DestroyedMs: o.destroyedMs,
	}
	if packed {
		p.Order, p.Payload, p.Tier = o.order, o.payload, o.tier
		p.Manifest, p.Replaced, p.PurgeIndex = o.manifest, o.replaced, o.purgeIndex
		return p
	}
	for _, x := range o.live.all() {
		p.Live = append(p.Live, &metadatapb.StreamCount{Stream: x.stream, Count: x.count})
	}
	return p
}
