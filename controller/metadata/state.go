package metadata

import (
	"uuid"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// FormatVersion is the format of a cluster's metadata, and of every command and snapshot that says nothing a
// later format brought.
const FormatVersion = 1

// FormatNewest is the newest format that needs no feature level; LevelNewest is the newest of all. Format 2 brought
// moves, draining, racks, addresses, placement and WALs of objects; what uses none of them is written in format 1.
const FormatNewest = 2

// MaxPartitions bounds the partitions of one topic.
const MaxPartitions = 10_000

// MaxTopicName bounds the bytes of a topic name, as Kafka does.
const MaxTopicName = 249

// State is everything the cluster has agreed on up to one index of the Raft log.
type State struct {
	index, term uint64
	cluster     uuid.UUID // zero before InitCluster
	format      uint32
	level       Level
	backup      backupGate

	nextBrokerEpoch int64
	nextStream      uint64
	nextProducer    int64

	brokers   map[int32]*broker
	wals      map[uuid.UUID]*wal
	topics    map[uuid.UUID]*topic
	names     map[string]uuid.UUID // by folded name: two names that differ only in '.' and '_' collide
	streams   streamTable[*stream]
	objects   map[ObjectID]*object
	dead      int // destroyed among objects
	manifests int // manifests among objects, destroyed ones included; derived

	rangeCount int // of all streams; derived

	moves   map[uint64]*move  // by stream
	unowned streamTable[bool] // streams whose last range is closed; derived

	deleting map[uuid.UUID]bool // topics that are marked for deletion and still have their names; derived
	kept     map[uuid.UUID]bool // topics whose deletion can be undone, from the mark on; derived

	pins    map[uint64]int32         // by stream, the broker that an operator chose
	nodeIDs map[int32]NodeAssignment // a released id has a zero nonce

	forgotten forgotten
	walStore  WALStore

	entities Entities
	losses   lossTable
	configs  configCache // of topics; not part of the state

	shape    uint64        // index of the last command that may have changed the shape; see Shape
	reshaped uint64        // … up to which nobody knows of which topics; it counts as all
	changes  []shapeChange // by index: what changed after that
}

// NewState returns the state before the first command.
func NewState() *State {
	return &State{
		level:           LevelBase,
		nextBrokerEpoch: 1,
		nextStream:      1,
		brokers:         map[int32]*broker{},
		wals:            map[uuid.UUID]*wal{},
		topics:          map[uuid.UUID]*topic{},
		names:           map[string]uuid.UUID{},
		objects:         map[ObjectID]*object{},
		moves:           map[uint64]*move{},
		deleting:        map[uuid.UUID]bool{},
		kept:            map[uuid.UUID]bool{},
		pins:            map[uint64]int32{},
		nodeIDs:         map[int32]NodeAssignment{},
	}
}

// broker is the newest epoch of one broker; every older epoch of it is fenced.
type broker struct {
	id        int32
	epoch     int64
	live      bool
	nonce     uuid.UUID
	disk      uuid.UUID
	endpoints []Endpoint
	low       uint64 // keys below it are given up unless referred to
	spent     spans  // sequences ≥ low that a commit has used; empty once fenced

	producerNonce uuid.UUID // the last AllocateProducerIds and its answer
	producerFirst int64
	producerCount int32

	rack           string
	address        string // at which other nodes reach it
	draining       bool   // nobody's target any more; only while live
	deregistered   bool   // how the epoch ended
	fencedDraining bool   // it was draining when it was fenced; from LevelRecovery on
}

// wal is one write-ahead log. One on a volume is forgotten when that is deleted and no range is on it any more, one of
// objects when only its tombstone, which stays in the store, is left.
type wal struct {
	id          uuid.UUID
	broker      int32     // who created it: its ring goes on only under this broker
	disk        uuid.UUID // … on this disk of a node, because only there a lock proves that its last run is dead
	kind        metadatapb.WalKind
	volume      uuid.UUID // zero for one of objects
	capacity    uint64
	state       metadatapb.WalState
	generation  int64
	held        bool
	holder      int32
	holderEpoch int64
	resumed     bool
	trim        uint64
	durable     uint64
	clean       bool
	opened      uint64
	lost        bool   // abandoned by an operator: nobody holds it again
	deleted     bool   // its volume is
	rack        string // of its volume, if its broker has since registered in another
	store       WALStore
	zonal       zonalList

	// Derived from the streams, kept for speed.
	streams streamTable[int32] // ranges on this WAL by stream
	open    int                // open ranges on it
	old     int                // … of an older generation, waiting for SealRecovered

	unsettled map[uint64]bool // the keys of streams for which stream.unsettledOn holds
}

// topic is a name with partitions, one stream each.
type topic struct {
	id        uuid.UUID
	name      string
	nonce     uuid.UUID
	configs   []Config // shared between topics: replaced, never changed in place
	streams   []uint64 // by partition
	deleting  bool
	growNonce uuid.UUID // of the last CreatePartitions

	configVersion uint64 // how often configs were altered
	replicas      Replicas
	imported      *metadatapb.Import   // nil for most; replaced, never changed in place
	retained      *metadatapb.Retained // likewise; see undelete.go
}

// stream is the log of one partition.
type stream struct {
	id        uint64
	topic     uuid.UUID
	partition int32
	epoch     int32 // highest leader epoch issued
	logStart  int64
	ranges    []*rng
	holes     []*hole // by from

	compaction  Compaction
	stateLosses uint32 // how often a part of its state was given up with an object

	// From LevelSafeguards on; see quiescent.go.
	stableAt       int64 // the highest offset at which a commit found no transaction open
	firstTimestamp int64 // of the batch at logStart; 0 if it is unknown
}

// rng is one range of a stream.
type rng struct {
	epoch        int32
	wal          uuid.UUID
	generation   int64 // of the WAL when the range was opened
	start        int64
	end          int64 // Open while it is
	committed    int64
	checkpoint   ObjectID // zero: none
	checkpointAt int64
	refs         refList // by start; they tile [max(logStart, start), committed) but for holes

	checkpointBytes uint64
	folded          int32 // number of later leader epochs folded into this range
	checkpointLost  bool  // a checkpoint of it was given up with its object
}

// ref is the part [start, end) of a range that lies in an object.
type ref struct {
	start, end   int64
	maxTimestamp int64
	object       ObjectID
	bytes        uint64 // of records; 0 until the object is measured
	epoch        int32  // leader epoch at start; differs from the range's only after folding
}

// hole is a part of a range that cannot be read.
type hole struct {
	epoch      int32
	wal        uuid.UUID
	from, to   int64 // to is Open when nobody knows how much was lost
	why        string
	accepted   bool
	operator   string
	quarantine ObjectID // zero: none
}

// object is a known object; one whose entries were all turned away is not.
type object struct {
	size     uint64
	crc      uint32
	entries  uint32
	verdicts []byte    // one an entry; nil: all accepted
	live     countList // by stream; empty once destroyed

	destroyedIndex uint64 // 0: live
	destroyedMs    int64

	// From LevelStorage on; see Root.
	order      uint64 // position in commit order; 0 without byte counts
	payload    uint64
	tier       uint32
	manifest   bool   // owns the objects that it lists
	replaced   bool   // some of its data lives on in an object that a merge or a compaction wrote
	purgeIndex uint64 // when a topic with data in it was last deleted
}

type streamCount struct {
	stream uint64
	count  uint32
}

// Open is the end of an open range, and of a hole of unknown length.
const Open int64 = -1

func (s *stream) last() *rng { return s.ranges[len(s.ranges)-1] }

// find returns the range of a leader epoch, or nil.
func (s *stream) find(epoch int32) *rng {
	lo, hi := 0, len(s.ranges)
	for lo < hi {
		if m := (lo + hi) / 2; s.ranges[m].epoch < epoch {
			lo = m + 1
		} else {
			hi = m
		}
	}
	if lo < len(s.ranges) && s.ranges[lo].epoch == epoch {
		return s.ranges[lo]
	}
	return nil
}

// after returns the range that follows the one of a leader epoch, or nil.
func (s *stream) after(epoch int32) *rng {
	for i := len(s.ranges) - 1; i > 0; i-- {
		if s.ranges[i-1].epoch == epoch {
			return s.ranges[i]
		}
	}
	return nil
}

// frontier is where the next commit of r has to begin at the latest: past what is committed, trimmed, or
// lies in a discharged hole.
func (s *stream) frontier(r *rng) int64 {
	at := max(r.committed, s.logStart, r.start)
	for _, h := range s.holes {
		if h.epoch == r.epoch && h.discharged() && h.to != Open && h.from <= at && at < h.to {
			at = h.to
		}
	}
	if r.end != Open {
		at = min(at, max(r.end, r.committed))
	}
	return at
}

func (h *hole) discharged() bool { return h.accepted || !h.quarantine.IsZero() }

// blocked reports whether an unaccepted hole lies in the range of epoch.
func (s *stream) blocked(epoch int32) bool {
	for _, h := range s.holes {
		if h.epoch == epoch && !h.accepted {
			return true
		}
	}
	return false
}

// live returns the broker if epoch is its live epoch.
func (s *State) live(id int32, epoch int64) *broker {
	//guard:admit live epoch
	if b := s.brokers[id]; b != nil && b.live && b.epoch == epoch {
		return b
	}
	return nil
}

// fenced reports whether epoch of broker id was, or can only have been, issued and fenced.
func (s *State) fenced(id int32, epoch int64) bool {
	b := s.brokers[id]
	if b == nil { // epochs are issued from one counter, so this id can never get one of these
		return epoch >= 1 && epoch <= s.forgotten.epoch
	}
	return epoch < b.epoch || epoch == b.epoch && !b.live
}
