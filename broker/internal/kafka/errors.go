package kafka

import (
	"cmp"
	"errors"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/partition"
)

// errUnknownTopicID is replica.ErrUnknownPartition for a request that names topics by id.
var errUnknownTopicID = errors.New("unknown topic id")

// errorCodes translates the errors of the backend. The first match counts.
var errorCodes = []struct {
	err  error
	code Code
}{
	{replica.ErrNotLeader, codeNotLeaderOrFollower},
	{replica.ErrUnknownPartition, codeUnknownTopicOrPartition},
	{errUnknownTopicID, codeUnknownTopicID},
	{replica.ErrInternalTopic, codeInvalidTopic},
	{replica.ErrUnknownOutcome, codeRequestTimedOut},
	{replica.ErrTimeout, codeRequestTimedOut},
	{replica.ErrStorage, codeKafkaStorageError},
	{replica.ErrPolicy, codePolicyViolation},
	{replica.ErrProducerLimit, codeRetryProduce},

	{partition.ErrOutOfOrderSequence, codeOutOfOrderSequenceNumber},
	{partition.ErrProducerEpoch, codeInvalidProducerEpoch},
	{partition.ErrTransaction, codeInvalidTxnState},
	{partition.ErrCoordinatorFenced, codeTxnCoordinatorFenced},
	{partition.ErrFencedLeaderEpoch, codeFencedLeaderEpoch},
	{partition.ErrUnknownLeaderEpoch, codeUnknownLeaderEpoch},
	{partition.ErrOffsetOutOfRange, codeOffsetOutOfRange},
	{partition.ErrClosed, codeNotLeaderOrFollower},
	{batch.ErrMagic, codeCorruptMessage},
	{batch.ErrTooLarge, codeMessageTooLarge},
	{batch.ErrCRC, codeCorruptMessage},
	{batch.ErrTruncated, codeCorruptMessage},
	{topicconfig.ErrTimestamp, codeInvalidTimestamp},
	{batch.ErrTimestampType, codeInvalidTimestamp},
	{batch.ErrCodec, codeUnsupportedCompressionType},
	{replica.ErrInvalidRecords, codeInvalidRecord},

	{coordinator.ErrNotCoordinator, codeNotCoordinator},
	{coordinator.ErrLoading, codeCoordinatorLoadInProgress},
	{coordinator.ErrNotAvailable, codeCoordinatorNotAvailable},

	{txn.ErrInvalidID, codeInvalidRequest},
	{txn.ErrTimeoutRange, codeInvalidTransactionTimeout},
	{txn.ErrProducerID, codeInvalidProducerIDMapping},
	{txn.ErrNotEnrolled, codeTransactionAbortable},
	{txn.ErrState, codeInvalidTxnState},
	{txn.ErrConcurrent, codeConcurrentTransactions},
	{txn.ErrTooLarge, codePolicyViolation},
	{txn.ErrFull, codePolicyViolation},

	{access.ErrTenantLimit, codePolicyViolation},
	{access.ErrACLsDisabled, codeSecurityDisabled},
	{access.ErrCredential, codeUnacceptableCredential},
	{access.ErrDuplicateCredential, codeDuplicateResource},
	{access.ErrNoCredential, codeResourceNotFound},
	{errUnknownMechanism, codeUnsupportedSASLMechanism},

	{admin.ErrTopicExists, codeTopicAlreadyExists},
	{admin.ErrTopicName, codeInvalidTopic},
	{admin.ErrReservedName, codeInvalidRequest},
	{admin.ErrPartitions, codeInvalidPartitions},
	{admin.ErrInvalid, codeInvalidRequest},
	{admin.ErrDeletionDisabled, codeTopicDeletionDisabled},
	{admin.ErrAssignment, codeInvalidReplicaAssignment},
	{admin.ErrConfig, codeInvalidConfig},
	{admin.ErrNoLeader, codeLeaderNotAvailable},
	{admin.ErrReassigning, codeReassignmentInProgress},
	{admin.ErrNotReassigning, codeNoReassignmentInProgress},
}

func codeOf(err error) Code {
	if err == nil {
		return codeNone
	}
	for _, row := range errorCodes {
		if errors.Is(err, row.err) {
			return row.code
		}
	}
	if refusal, ok := errors.AsType[groupcoord.RefusalError](err); ok {
		return groupCode(refusal.Kind)
	}
	return codeUnknownServerError
}

// describeError returns the code of err and its message for the client, which may be empty.
func describeError(err error) (Code, string) {
	if e, ok := errors.AsType[*replica.ClientError](err); ok {
		return codeOf(err), e.Error()
	}
	return codeOf(err), ""
}

// resultCode is the code for the outcome of groupcoord.Ask.
func resultCode(kind group.Kind, err error) Code { return cmp.Or(codeOf(err), groupCode(kind)) }

// transactionCode is the code for an error of the transaction coordinator. Request versions that predate
// PRODUCER_FENCED get INVALID_PRODUCER_EPOCH.
func transactionCode(err error, knowsFenced bool) Code {
	if errors.Is(err, txn.ErrInterrupted) { // the one error after which all clients abort and initialize again
		return codeUnknownProducerID
	}
	if errors.Is(err, txn.ErrFenced) && knowsFenced {
		return codeProducerFenced
	}
	return codeOf(err)
}
