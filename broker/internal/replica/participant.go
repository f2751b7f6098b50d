package replica

import (
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
)

// Participant is a Machine that takes part in transactions: a record partition or a partition of the offsets topic.
type Participant interface {
	// WriteMarker ends a transaction. It may block for WAL space, but not past until, and does not wait for durability.
	// It calls done once, with nil if the marker or its original is durable (rule 29). done may run under the locks of
	// the WAL and the machine, and must not block. partition.ErrProducerEpoch and partition.ErrCoordinatorFenced are
	// final; the coordinator retries after any other error.
	WriteMarker(sc *host.Scope, until host.Time, m partition.Marker, done func(error))
	// OpenTransactions lists the transactions that have no marker yet. A machine that has stopped has none.
	OpenTransactions() []OpenTransaction
}

// OpenTransaction is a transaction that is open on a Participant.
type OpenTransaction = partition.OpenTransaction

// Enrollment asks whether a partition belongs to a producer's open transaction (KIP-890).
type Enrollment struct {
	TransactionalID string
	ProducerID      int64
	ProducerEpoch   int16
	Topic           string
	Partition       int32
	// Add enrolls the partition, and begins a transaction if none is open, as transaction version 2 requires.
	Add bool
	// FollowsMarker is a part of the response; see partition.Permit.
	FollowsMarker bool
}
