package group

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// Token names a request that waits for a reply. The caller chooses it.
type Token uint64

// Now is the time of an event.
type Now struct {
	Time host.Time // for timeouts
	Wall int64     // Unix milliseconds, for what is stored
}

// Event is something that happens to a group: Join, Sync, Heartbeat, Leave, Commit, DropOffsets, Delete,
// DeleteOffsets, ConsumerHeartbeat, ShareHeartbeat, CreateShare, StreamsHeartbeat, TxnCommit, EndTxn, Persisted or
// Tick.
type Event interface{ event() }

// Protocol is one way of assigning that a member supports, and its subscription under it.
type Protocol struct {
	Name     string
	Metadata []byte
}

// Join is a JoinGroup request.
type Join struct {
	Token            Token
	MemberID         string // "" for a new member
	FreshID          string // the id to use if a new one is needed; random, unused
	InstanceID       string // "" for a dynamic member
	ClientID         string
	ClientHost       string
	SessionTimeout   time.Duration
	RebalanceTimeout time.Duration // clients before v1 have one timeout for both
	ProtocolType     string
	Protocols        []Protocol // in order of preference
	RequireKnownID   bool       // v4+: a new dynamic member gets an id first and joins with it
	SkipAssignment   bool       // v9+: a returning leader can be told not to assign
}

// Assignment is what the leader gives a member.
type Assignment struct {
	MemberID string
	Data     []byte
}

// Sync is a SyncGroup request.
type Sync struct {
	Token        Token
	MemberID     string
	InstanceID   string
	Generation   int32
	ProtocolType string // "" if not given (before v5)
	Protocol     string // "" if not given
	Assignments  []Assignment
}

// Heartbeat is a Heartbeat request.
type Heartbeat struct {
	Token      Token
	MemberID   string
	InstanceID string
	Generation int32
}

// Leaver names a member to remove. A static one may be named by instance id alone.
type Leaver struct{ MemberID, InstanceID string }

// Leave is a LeaveGroup request.
type Leave struct {
	Token   Token
	Members []Leaver
}

// Offset is one committed offset.
type Offset struct {
	Topic       string
	TopicID     [16]byte // zero: committed before records carried ids
	Partition   int32
	Offset      int64
	LeaderEpoch int32 // of the last record consumed; -1 unknown
	Metadata    string
	Committed   int64 // Unix milliseconds; set by the group
	Expires     int64 // Unix milliseconds; 0 = after Config.Retention
}

// Commit is an OffsetCommit request. A client outside group management has generation -1 and no ids.
type Commit struct {
	Token      Token
	MemberID   string
	InstanceID string
	Generation int32
	Offsets    []Offset
	// MemberEpochs (v9+) means that Generation may be the epoch of a consumer group's member.
	MemberEpochs bool
}

// DropOffsets forgets committed offsets: of one topic that was deleted, or those named.
type DropOffsets struct {
	Token Token
	Parts []Part
}

// Part names a partition. Offsets are kept for a topic, not for its name: the next topic of a name has another id, and
// finds nothing of the one before.
type Part struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
}

// Part is what o was committed for.
func (o *Offset) Part() Part { return Part{o.Topic, o.TopicID, o.Partition} }

// DeleteOffsets is an OffsetDelete request. Unlike DropOffsets it spares the topics that members subscribe to.
type DeleteOffsets struct {
	Token Token
	Parts []Part
}

// Delete is a DeleteGroups request for this group.
type Delete struct{ Token Token }

// Persisted says that the record of the Persist with this ID is durable. They come in order.
type Persisted struct{ ID uint64 }

// Tick says that time has passed.
type Tick struct{}

func (Join) event()          {}
func (Sync) event()          {}
func (Heartbeat) event()     {}
func (Leave) event()         {}
func (Commit) event()        {}
func (DropOffsets) event()   {}
func (DeleteOffsets) event() {}
func (Delete) event()        {}
func (Persisted) event()     {}
func (Tick) event()          {}

// Effect is what the caller must do: Reply, Persist, SetTimer or Full.
type Effect interface{ effect() }

// Reply answers a request.
type Reply struct {
	Token  Token
	Result Result
}

// Persist asks for Record to be appended to the coordinator partition's log.
type Persist struct {
	Group  string
	ID     uint64 // for Persisted
	Record []byte
}

// SetTimer asks for a Tick of the group at At. Timers set before stay set.
type SetTimer struct {
	Group string
	At    host.Time
}

// Full asks for somebody to be told that something was refused, because the state has no room for it. It is repeated
// with each.
type Full struct {
	Size, Limit int // of the snapshot, in bytes
}

func (Reply) effect()    {}
func (Persist) effect()  {}
func (SetTimer) effect() {}
func (Full) effect()     {}

// Result is the content of a Reply; its type goes with the request's.
type Result interface{ result() }

// JoinResult answers Join.
type JoinResult struct {
	Kind           Kind
	Generation     int32 // -1 unless OK
	ProtocolType   string
	Protocol       string
	Leader         string // member id
	MemberID       string
	SkipAssignment bool
	Members        []JoinMember // only for the leader, in the order they joined
}

// JoinMember is what the leader learns of a member.
type JoinMember struct {
	MemberID   string
	InstanceID string
	Metadata   []byte
}

// SyncResult answers Sync.
type SyncResult struct {
	Kind         Kind
	ProtocolType string
	Protocol     string
	Assignment   []byte
}

// HeartbeatResult answers Heartbeat.
type HeartbeatResult struct{ Kind Kind }

// LeaveResult answers Leave; Members goes with the request's.
type LeaveResult struct {
	Kind    Kind
	Members []Kind
}

// CommitResult answers Commit and DropOffsets; Kinds goes with the request's offsets.
type CommitResult struct{ Kinds []Kind }

// DeleteOffsetsResult answers DeleteOffsets. If Kind is OK, Kinds has an entry for each partition.
type DeleteOffsetsResult struct {
	Kind  Kind
	Kinds []Kind
}

// DeleteResult answers Delete.
type DeleteResult struct{ Kind Kind }

func (JoinResult) result()          {}
func (SyncResult) result()          {}
func (HeartbeatResult) result()     {}
func (LeaveResult) result()         {}
func (CommitResult) result()        {}
func (DeleteOffsetsResult) result() {}
func (DeleteResult) result()        {}
