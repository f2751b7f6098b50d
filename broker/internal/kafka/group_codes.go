package kafka

import "github.com/weirmq/weir/broker/internal/groupcoord/group"

// Error codes that only the group APIs return.
const (
	codeClusterAuthFailed        Code = 31
	codeGroupSubscribedToTopic   Code = 86
	codeFencedMemberEpoch        Code = 110
	codeUnreleasedInstanceID     Code = 111
	codeUnsupportedAssignor      Code = 112
	codeStaleMemberEpoch         Code = 113
	codeInvalidRegularExpression Code = 128
	codeStreamsInvalidTopology   Code = 130
)

// groupCodes maps what a group answers to the code a client understands.
//
// A full state is INVALID_COMMIT_OFFSET_SIZE, as in Kafka when the coordinator's log refuses a commit for its size:
// clients tell the application at once. They would repeat a COORDINATOR_NOT_AVAILABLE until they time out, and only an
// operator can make room.
var groupCodes = map[group.Kind]Code{
	group.OK:                    codeNone,
	group.MemberIDRequired:      codeMemberIDRequired,
	group.UnknownMember:         codeUnknownMemberID,
	group.FencedInstance:        codeFencedInstanceID,
	group.IllegalGeneration:     codeIllegalGeneration,
	group.RebalanceInProgress:   codeRebalanceInProgress,
	group.InconsistentProtocol:  codeInconsistentGroupProtocol,
	group.InvalidSessionTimeout: codeInvalidSessionTimeout,
	group.InvalidGroupID:        codeInvalidGroupID,
	group.GroupFull:             codeGroupMaxSizeReached,
	group.NotAvailable:          codeCoordinatorNotAvailable,
	group.NotCoordinator:        codeNotCoordinator,
	group.MetadataTooLarge:      codeOffsetMetadataTooLarge,
	group.RecordTooLarge:        codeMessageTooLarge,
	group.StateFull:             codeInvalidCommitOffsetSize,
	group.NonEmpty:              codeNonEmptyGroup,
	group.NotFound:              codeGroupIDNotFound,
	group.Subscribed:            codeGroupSubscribedToTopic,
	group.FencedEpoch:           codeFencedMemberEpoch,
	group.StaleEpoch:            codeStaleMemberEpoch,
	group.UnreleasedInstance:    codeUnreleasedInstanceID,
	group.UnsupportedAssignor:   codeUnsupportedAssignor,
	group.InvalidRegex:          codeInvalidRegularExpression,
	group.UnsupportedVersion:    codeUnsupportedVersion,
	group.FencedProducer:        codeInvalidProducerEpoch,
	group.FencedCoordinator:     codeTxnCoordinatorFenced,
	group.TransactionEnded:      codeInvalidTxnState,
	group.InvalidRequest:        codeInvalidRequest,
}

// groupCode returns the code for k; an unknown kind is a bug and shows as one.
func groupCode(k group.Kind) Code {
	if c, ok := groupCodes[k]; ok {
		return c
	}
	return codeUnknownServerError
}
