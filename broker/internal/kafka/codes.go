package kafka

import "strconv"

// Code is an error code of the Kafka protocol. This table is the only place where they stand.
type Code int16

// The codes this broker answers with (Apache Kafka 4.4, class Errors).
const (
	codeNone                        Code = 0
	codeUnknownServerError          Code = -1
	codeOffsetOutOfRange            Code = 1
	codeCorruptMessage              Code = 2
	codeUnknownTopicOrPartition     Code = 3
	codeLeaderNotAvailable          Code = 5
	codeNotLeaderOrFollower         Code = 6
	codeRequestTimedOut             Code = 7
	codeReplicaNotAvailable         Code = 9
	codeMessageTooLarge             Code = 10
	codeOffsetMetadataTooLarge      Code = 12
	codeCoordinatorLoadInProgress   Code = 14
	codeCoordinatorNotAvailable     Code = 15
	codeNotCoordinator              Code = 16
	codeInvalidTopic                Code = 17
	codeInvalidRequiredAcks         Code = 21
	codeIllegalGeneration           Code = 22
	codeInconsistentGroupProtocol   Code = 23
	codeInvalidGroupID              Code = 24
	codeUnknownMemberID             Code = 25
	codeInvalidSessionTimeout       Code = 26
	codeRebalanceInProgress         Code = 27
	codeInvalidCommitOffsetSize     Code = 28
	codeInvalidTimestamp            Code = 32
	codeUnsupportedSASLMechanism    Code = 33
	codeIllegalSASLState            Code = 34
	codeUnsupportedVersion          Code = 35
	codeTopicAlreadyExists          Code = 36
	codeInvalidPartitions           Code = 37
	codeInvalidReplicationFactor    Code = 38
	codeInvalidReplicaAssignment    Code = 39
	codeInvalidConfig               Code = 40
	codeInvalidRequest              Code = 42
	codeUnsupportedForMessageFmt    Code = 43
	codePolicyViolation             Code = 44
	codeOutOfOrderSequenceNumber    Code = 45
	codeDuplicateSequenceNumber     Code = 46
	codeInvalidProducerEpoch        Code = 47
	codeInvalidTxnState             Code = 48
	codeInvalidProducerIDMapping    Code = 49
	codeInvalidTransactionTimeout   Code = 50
	codeConcurrentTransactions      Code = 51
	codeTxnCoordinatorFenced        Code = 52
	codeTransactionalIDAuthFailed   Code = 53
	codeOperationNotAttempted       Code = 55
	codeKafkaStorageError           Code = 56
	codeLogDirNotFound              Code = 57
	codeSASLAuthenticationFailed    Code = 58
	codeUnknownProducerID           Code = 59
	codeReassignmentInProgress      Code = 60
	codeNonEmptyGroup               Code = 68
	codeGroupIDNotFound             Code = 69
	codeFetchSessionIDNotFound      Code = 70
	codeInvalidFetchSessionEpoch    Code = 71
	codeListenerNotFound            Code = 72
	codeTopicDeletionDisabled       Code = 73
	codeFencedLeaderEpoch           Code = 74
	codeUnknownLeaderEpoch          Code = 75
	codeUnsupportedCompressionType  Code = 76
	codeMemberIDRequired            Code = 79
	codePreferredLeaderNotAvailable Code = 80
	codeGroupMaxSizeReached         Code = 81
	codeFencedInstanceID            Code = 82
	codeEligibleLeadersNotAvail     Code = 83
	codeElectionNotNeeded           Code = 84
	codeNoReassignmentInProgress    Code = 85
	codeInvalidRecord               Code = 87
	codeUnstableOffsetCommit        Code = 88
	codeProducerFenced              Code = 90
	codeResourceNotFound            Code = 91
	codeDuplicateResource           Code = 92
	codeUnacceptableCredential      Code = 93
	codeInvalidUpdateVersion        Code = 95
	codeUnknownTopicID              Code = 100
	codeBrokerIDNotRegistered       Code = 102
	codeInconsistentTopicID         Code = 103
	codeTransactionalIDNotFound     Code = 105
	codeMismatchedEndpointType      Code = 114
	codeUnsupportedEndpointType     Code = 115
	codeTransactionAbortable        Code = 120
	codeRebootstrapRequired         Code = 129
	codeControllerIDNotRegistered   Code = 136
)

// String gives the code's number; clients know the names.
func (c Code) String() string { return strconv.Itoa(int(c)) }
