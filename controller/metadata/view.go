package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"uuid"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Endpoint is an address at which clients reach a broker.
type Endpoint struct {
	Listener string
	Host     string
	Port     int32
}

// Address returns host:port, with brackets around an IPv6 address.
func (e Endpoint) Address() string {
	if strings.Contains(e.Host, ":") && !strings.HasPrefix(e.Host, "[") {
		return fmt.Sprintf("[%s]:%d", e.Host, e.Port)
	}
	return fmt.Sprintf("%s:%d", e.Host, e.Port)
}

// Config is one setting of a topic.
type Config struct{ Key, Value string }

// Broker is a broker's newest epoch. Older epochs of it are fenced.
type Broker struct {
	ID        int32
	Epoch     int64
	Live      bool
	Disk      uuid.UUID
	Endpoints []Endpoint
	Low       uint64 // low sequence of the epoch
	Used      uint64 // above every sequence from Low on that an object was committed with; 0 = there is none
	Rack      string // failure domain, "" if none is known
	Address   string // host:port at which other nodes reach it, "" if none
	Draining  bool   // nobody's target any more
	// Deregistered tells that the epoch ended by itself, owing nothing, and not by a fence.
	Deregistered bool
	// FencedDraining tells that the epoch was draining when it was fenced. It is false below LevelRecovery.
	FencedDraining bool
}

// WAL is a write-ahead log.
type WAL struct {
	ID          uuid.UUID
	Broker      int32 // who created it
	Kind        metadatapb.WalKind
	Volume      uuid.UUID // of a WAL on a volume
	Capacity    uint64    // bytes; of a WAL of objects, positions
	State       metadatapb.WalState
	Generation  int64
	Held        bool
	Holder      int32 // of use only if Held
	HolderEpoch int64
	Resumed     bool // the holder may write it (again)
	Lost        bool // given up by an operator
	Deleted     bool // its volume is: only old ranges name it
	Trim        uint64
	Durable     uint64 // best evidence of durability, a position
	Clean       bool   // nothing lies beyond Durable
	OpenRanges  int
	Opened      uint64 // index of the first OpenWal, 0 if there was none
	Rack        string // where its volume is, "" if that is not known

	Store WALStore // of an object WAL
}

// OfObjects tells that the WAL lies in the object store, and on no volume.
func (w *WAL) OfObjects() bool { return w.Kind == metadatapb.WalKind_WAL_KIND_OBJECT }

// Topic is a topic with its partitions' streams.
type Topic struct {
	ID       uuid.UUID
	Name     string
	Configs  []Config // by key
	Streams  []uint64 // by partition
	Deleting bool
	// ConfigVersion counts the changes to Configs.
	ConfigVersion uint64
	Replicas      Replicas
	// Import is nil unless the topic is, or was, copied from Kafka. It is shared and must not be changed.
	Import *metadatapb.Import
	// Keep says that the deletion which is under way, or complete, can be undone.
	Keep bool
	// Deleted says that the deletion is complete, and DeletedMs when. Only KeptTopics and StoredTopics return such topics.
	Deleted   bool
	DeletedMs int64
	// Undeletes counts how often the topic was brought back.
	Undeletes uint32
}

// Partition says who leads a partition.
type Partition struct {
	Topic       uuid.UUID
	Partition   int32
	Stream      uint64
	LeaderEpoch int32 // of the last range
	Owned       bool  // Owner may append: its WAL holds the open last range at the current generation
	Owner       int32
	OwnerEpoch  int64
	WAL         uuid.UUID // of the last range
	Start       int64     // of the last range
	End         int64     // of the last range, or Open
	LogStart    int64
	Holed       bool // an unaccepted hole keeps the last range from being served
	GivenUp     int  // holes whose losses were accepted, but for those of objects
	Deleting    bool // its topic is being deleted, or is deleted and not purged
}

// Range is one range of a stream.
type Range struct {
	LeaderEpoch  int32
	WAL          uuid.UUID
	Generation   int64
	Start        int64
	End          int64 // Open while it is
	Committed    int64
	Frontier     int64 // the next commit begins here at the latest; [Frontier, End) is owed by the WAL
	Checkpoint   ObjectID
	CheckpointAt int64 // offset of the newest committed checkpoint, -1 if none
	Objects      int
	Folded       int32 // number of later leader epochs folded into the range, which is then wholly in objects
	// CheckpointLost says that the range has no checkpoint because that was given up with its object.
	CheckpointLost bool
}

// Hole is a part of a range that cannot be read.
type Hole struct {
	LeaderEpoch int32
	WAL         uuid.UUID
	From, To    int64 // To is Open if unknown
	Why         string
	Accepted    bool
	Operator    string
	Quarantine  ObjectID
}

// Stream is the log of one partition, without its object list.
type Stream struct {
	ID        uint64
	Topic     uuid.UUID
	Partition int32
	LogStart  int64
	Ranges    []Range
	Holes     []Hole
}

// Coverage is a part of a stream that lies in an object.
type Coverage struct {
	Start, End   int64
	LeaderEpoch  int32
	MaxTimestamp int64 // ms, of the entry that was committed
	Object       ObjectID
	Size         uint64 // bytes of the object
	CRC          uint32
	Bytes        uint64 // of the records, trimmed ones included; 0 if not known yet
	Manifest     bool   // the object is a manifest: one of its descendants holds each offset
}

// OwedRange is a part of a stream that only a WAL holds.
type OwedRange struct {
	Stream      uint64
	LeaderEpoch int32
	From        int64
	To          int64 // Open while the range is
}

// Destroyed is an object that nothing refers to any more and whose bytes are to be deleted.
type Destroyed struct {
	ID     ObjectID
	Index  uint64 // of the command that destroyed it
	WallMs int64  // that command's wall clock

	Size     uint64
	Manifest bool // its descendants are to be deleted with it
	Replaced bool // destroyed by a merge: its data may be live in another object
}

// Index returns the log index and term applied last.
func (s *State) Index() (index, term uint64) { return s.index, s.term }

// Cluster returns the cluster id and the metadata format version; the id is zero before InitCluster.
func (s *State) Cluster() (uuid.UUID, uint32) { return s.cluster, s.format }

// Broker returns a broker by id.
func (s *State) Broker(id int32) (Broker, bool) {
	b := s.brokers[id]
	if b == nil {
		return Broker{}, false
	}
	return Broker{
		ID: b.id, Epoch: b.epoch, Live: b.live, Disk: b.disk,
		Endpoints: slices.Clone(b.endpoints), Low: b.low, Used: b.spent.end(),
		Rack: b.rack, Address: b.address, Draining: b.draining, Deregistered: b.deregistered,
		FencedDraining: b.fencedDraining,
	}, true
}

// RegisteredBy reports whether a broker's newest epoch came of the Register with this nonce.
func (s *State) RegisteredBy(id int32, nonce uuid.UUID) bool {
	b := s.brokers[id]
	return b != nil && b.nonce == nonce
}

// Brokers returns all brokers by id.
func (s *State) Brokers() []Broker {
	list := make([]Broker, 0, len(s.brokers))
	for id := range s.brokers {
		b, _ := s.Broker(id)
		list = append(list, b)
	}
	slices.SortFunc(list, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Live reports whether epoch is broker id's live epoch.
func (s *State) Live(id int32, epoch int64) bool { return s.live(id, epoch) != nil }

// WAL returns a WAL by uuid.
func (s *State) WAL(id uuid.UUID) (WAL, bool) {
	w := s.wals[id]
	if w == nil {
		return WAL{}, false
	}
	rack := w.rack
	if b := s.brokers[w.broker]; rack == "" && b != nil {
		rack = b.rack
	}
	return WAL{
		ID: w.id, Broker: w.broker, Volume: w.volume, Capacity: w.capacity, State: w.state,
		Generation: w.generation, Held: w.held, Holder: w.holder, HolderEpoch: w.holderEpoch,
		Resumed: w.resumed, Lost: w.lost, Trim: w.trim, Durable: w.durable, Clean: w.clean, OpenRanges: w.open,
		Opened: w.opened, Kind: w.kind, Deleted: w.deleted, Rack: rack, Store: w.store,
	}, true
}

// WALs returns all WALs by uuid, released ones included.
func (s *State) WALs() []WAL {
	list := make([]WAL, 0, len(s.wals))
	for _, w := range s.sortedWals() {
		v, _ := s.WAL(w.id)
		list = append(list, v)
	}
	return list
}

// Topic returns a topic by id, one marked for deletion included.
func (s *State) Topic(id uuid.UUID) (Topic, bool) {
	t := s.topics[id]
	if t == nil || t.deleted() {
		return Topic{}, false
	}
	return t.view(), true
}

// TopicByName returns a topic by its exact name, one marked for deletion included.
func (s *State) TopicByName(name string) (Topic, bool) {
	id, ok := topicNamed(s, name, false)
	if !ok || s.topics[id].name != name {
		return Topic{}, false
	}
	return s.topics[id].view(), true
}

// TopicName returns the name of a topic, also of one that is deleted and not purged. It is "" for any other id.
func (s *State) TopicName(id uuid.UUID) string {
	if t := s.topics[id]; t != nil {
		return t.name
	}
	return ""
}

// TopicInTheWay returns the topic whose name is name or collides with it, so that no other can be created.
func (s *State) TopicInTheWay(name string) (Topic, bool) {
	id, ok := topicNamed(s, name, false)
	if !ok {
		return Topic{}, false
	}
	return s.topics[id].view(), true
}

// Topics returns all topics by name, those marked for deletion included.
func (s *State) Topics() []Topic {
	type named struct { // much cheaper to sort than a Topic
		name  string
		topic *topic
	}
	sorted := make([]named, 0, len(s.topics))
	for _, t := range s.topics {
		if !t.deleted() {
			sorted = append(sorted, named{t.name, t})
		}
	}
	slices.SortFunc(sorted, func(a, b named) int { return strings.Compare(a.name, b.name) })
	list := make([]Topic, len(sorted))
	for i, x := range sorted {
		list[i] = x.topic.view()
	}
	return list
}

func (t *topic) view() Topic {
	return Topic{
		ID: t.id, Name: t.name, Deleting: t.deleting, ConfigVersion: t.configVersion,
		Configs: slices.Clone(t.configs), Streams: slices.Clone(t.streams), Replicas: t.replicas, Import: t.imported,
		Keep: t.retained.GetKeep(), Deleted: t.deleted(), DeletedMs: t.retained.GetDeletedMs(),
		Undeletes: t.retained.GetUndeletes(),
	}
}

// Partition returns who leads partition p of topic id.
func (s *State) Partition(id uuid.UUID, p int32) (Partition, bool) {
	t := s.topics[id]
	if t == nil || p < 0 || int(p) >= len(t.streams) {
		return Partition{}, false
	}
	return s.PartitionOf(t.streams[p])
}

// PartitionOf returns who leads the partition that a stream is the log of.
func (s *State) PartitionOf(streamID uint64) (Partition, bool) {
	st := s.streams.get(streamID)
	if st == nil {
		return Partition{}, false
	}
	r := st.last()
	w := s.wals[r.wal]
	owned := w.owns(r)
	v := Partition{
		Topic: st.topic, Partition: st.partition, Stream: st.id, LeaderEpoch: r.epoch, Owned: owned,
		WAL: r.wal, Start: r.start, End: r.end, LogStart: st.logStart,
		Holed: st.blocked(r.epoch), Deleting: s.topics[st.topic].deleting,
	}
	for _, h := range st.holes {
		if h.accepted && h.why != objectLost {
			v.GivenUp++
		}
	}
	if owned {
		v.Owner, v.OwnerEpoch = w.holder, w.holderEpoch
	}
	return v, true
}

// Deleted reports whether a stream id was issued and its stream is gone. An id that is neither Deleted nor
// known to Stream was never issued.
func (s *State) Deleted(streamID uint64) bool {
	return streamID != 0 && streamID < s.nextStream && s.streams.get(streamID) == nil
}

// Stream returns a stream with its ranges and holes.
func (s *State) Stream(id uint64) (Stream, bool) {
	v, ok := s.Outline(id)
	if !ok {
		return v, false
	}
	st := s.streams.get(id)
	for _, r := range st.ranges {
		v.Ranges = append(v.Ranges, st.viewOf(r))
	}
	return v, true
}

func (st *stream) viewOf(r *rng) Range {
	return Range{
		LeaderEpoch: r.epoch, WAL: r.wal, Generation: r.generation, Start: r.start, End: r.end,
		Committed: r.committed, Frontier: st.frontier(r),
		Checkpoint: r.checkpoint, CheckpointAt: r.checkpointAt, Objects: r.refs.len(), Folded: r.folded,
		CheckpointLost: r.lacksCheckpoint(),
	}
}

// Outline is Stream without the ranges, for whoever asks at each read.
func (s *State) Outline(id uint64) (Stream, bool) {
	st := s.streams.get(id)
	if st == nil {
		return Stream{}, false
	}
	v := Stream{ID: st.id, Topic: st.topic, Partition: st.partition, LogStart: st.logStart}
	for _, h := range st.holes {
		v.Holes = append(v.Holes, Hole{
			LeaderEpoch: h.epoch, WAL: h.wal, From: h.from, To: h.to, Why: h.why,
			Accepted: h.accepted, Operator: h.operator, Quarantine: h.quarantine,
		})
	}
	return v, true
}
