package partition

import "errors"

// ErrCoordinatorFenced means that a newer transaction coordinator has written a marker for the producer.
var ErrCoordinatorFenced = errors.New("transaction coordinator is fenced by a newer one")

// Marker ends a producer's transaction on one partition.
type Marker struct {
	ProducerID int64
	// ProducerEpoch is the epoch that the producer has after the marker: the transaction's own, or the next one.
	ProducerEpoch int16
	Commit        bool
	// CoordinatorEpoch is the leader epoch of the coordinator's partition.
	CoordinatorEpoch int32
	// Ordinal numbers the transactions of a producer id. A marker whose ordinal is not above the last one applied is a
	// duplicate: it succeeds once the original is durable, and never ends a later transaction. It is -1 in an
	// operator's abort, which ends whatever transaction is open and leaves the last ordinal unchanged.
	Ordinal int64
}
