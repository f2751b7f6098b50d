package txn

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/partition"
)

// Errors of requests.
var (
	ErrInvalidID    = fmt.Errorf("a transactional id must have 1 to %d bytes", MaxIDBytes)
	ErrTimeoutRange = errors.New("the transaction timeout must be between 1 ms and transaction.max.timeout.ms")
	ErrProducerID   = errors.New("the producer id is not assigned to the transactional id")
	ErrFenced       = fmt.Errorf("%w, or its transaction timed out", partition.ErrProducerEpoch)
	ErrState        = errors.New("the transaction is not open, or has the opposite outcome")
	ErrNotEnrolled  = errors.New("the partition was not added to the transaction")
	ErrTooLarge     = fmt.Errorf("a transaction can have at most %d partitions", MaxPartitions)
	ErrFull         = errors.New("the transaction coordinator's state is full; reuse transactional ids")

	// ErrInterrupted asks the producer to abort and to initialize again. It wraps ErrFenced.
	ErrInterrupted = fmt.Errorf("a restore or a data loss interrupted the transaction: %w", ErrFenced)
	// ErrConcurrent asks the caller to repeat the request after Machine.Complete.
	ErrConcurrent = errors.New("the previous transaction is still completing")
	// ErrNeedProducerID asks the caller to repeat the request with Request.FreshID.
	ErrNeedProducerID = errors.New("a new producer id is needed")
)
