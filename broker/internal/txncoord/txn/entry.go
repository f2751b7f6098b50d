package txn

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/stamp"
)

// Status is the state of a transactional id. The numbers are stored.
type Status uint8

// The statuses.
const (
	Empty Status = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
	Dead // in the record that removes an expired id
)

// StatusNames holds Kafka's name for each Status, and then that of a transient state which this machine skips.
var StatusNames = []string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence",
}

func (s Status) String() string { return StatusNames[s] }

// Decided reports whether the outcome is recorded and markers are outstanding.
func (s Status) Decided() bool { return s == PrepareCommit || s == PrepareAbort }

func (s Status) open() bool      { return s == Ongoing || s.Decided() }
func (s Status) committed() bool { return s == PrepareCommit || s == CompleteCommit }

// Producer is a producer id with an epoch.
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer stands for an absent Producer, as on the wire.
var NoProducer = Producer{-1, -1}

// exhausted is the last epoch. It appears in markers only: no client is given it, so a producer can always be fenced.
const exhausted = math.MaxInt16

func (p Producer) bumped() Producer { return Producer{p.ID, min(p.Epoch, exhausted-1) + 1} }

// Partition is a participant of a transaction.
type Partition struct {
	Topic [16]byte // id
	Index int32
}

// Compare orders partitions by topic id and index.
func (x Partition) Compare(y Partition) int { return comparePartitions(x, y) }

func comparePartitions(a, b Partition) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
}

// Entry is the state of one transactional id. As a record, its Partitions are those that the record adds.
type Entry struct {
	ID        string
	Status    Status
	Pipelined bool       // the entry keeps the previous transaction, whose markers may be outstanding
	seen      stamp.Seen // by ExpireIdle, since the last change; it is not stored
	Producer  Producer
	// Previous is the id and epoch from before the last epoch bump, which a client still sends if it missed that response.
	// It is NoProducer if the bump fenced the client, and once the next transaction has begun.
	Previous  Producer
	TimeoutMs int32
	Ordinal   int64 // of the latest transaction, counting from 1
	// StartMs is when the latest transaction began, or -1. UpdateMs is the last change. Both are Unix milliseconds.
	StartMs, UpdateMs int64
	Partitions        []Partition // sorted
	// Earlier is the decided transaction behind which a pipelined one began, and otherwise nil. A Store derives it.
	Earlier *Entry
}

// Has reports whether the transaction has a partition.
func (e *Entry) Has(x Partition) bool {
	_, found := slices.BinarySearchFunc(e.Partitions, x, comparePartitions)
	return found
}

// lacking returns the partitions that e does not have, in order and once each.
func (e *Entry) lacking(partitions []Partition) []Partition {
	list := slices.DeleteFunc(slices.Clone(partitions), e.Has)
	slices.SortFunc(list, comparePartitions)
	return slices.Compact(list)
}

// mayBecome reports whether a Machine can follow e, which is nil for an unknown id, with the record next.
func (e *Entry) mayBecome(next *Entry) bool {
	switch {
	case e == nil:
		return next.Status == Empty || next.Status == CompleteAbort
	case next.Status == Dead:
		return !e.Status.open()
	case next.Ordinal < e.Ordinal, next.Producer.ID == e.Producer.ID && next.Producer.Epoch < e.Producer.Epoch:
		return false
	case next.interrupted():
		return true
	case e.Status == Ongoing:
		return next.Status.open() && next.Ordinal == e.Ordinal && next.Producer.ID == e.Producer.ID
	case e.Status.Decided() && (!next.Pipelined || next.Status != Ongoing):
		complete := next.Status == CompleteCommit || next.Status == CompleteAbort
		return complete && next.Status.committed() == e.Status.committed() && next.Producer == e.Producer
	case next.Status == Ongoing:
		return next.Ordinal == e.Ordinal+1 && next.Producer == e.Producer
	}
	return next.Status == Empty || next.Status == CompleteAbort || next.Status == e.Status
}

// Completed returns the entry that a decided transaction leaves once it has its markers.
func (e *Entry) Completed() Entry {
	next := *e
	next.Status, next.Partitions, next.Pipelined, next.Earlier = CompleteAbort, nil, false, nil
	if e.Status.committed() {
		next.Status = CompleteCommit
	}
	return next
}

// Marker returns the marker of a decided transaction.
func (e *Entry) Marker(coordinatorEpoch int32) partition.Marker {
	return partition.Marker{
		ProducerID: e.Producer.ID, ProducerEpoch: e.Producer.Epoch, Commit: e.Status.committed(),
		CoordinatorEpoch: coordinatorEpoch, Ordinal: e.Ordinal,
	}
}
