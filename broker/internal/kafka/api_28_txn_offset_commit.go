package kafka

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// offsetsEnrollTimeout bounds the wait for the transaction coordinator, like Kafka's offsets.commit.timeout.ms.
const offsetsEnrollTimeout = 5 * time.Second

// TxnOffsetCommit (key 28), v0–6.
//
// Behavior: like OffsetCommit, but the offsets are pending until the transaction's marker arrives. The transaction
// coordinator first confirms that the group's partition of the offsets topic belongs to the producer's open
// transaction.
//
// Version notes: v2 leader epoch; v3 member fencing (KIP-447); v4 TRANSACTION_ABORTABLE; v5 adds the partition to the
// transaction (KIP-890); v6 topic ids, GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH (KIP-1319).
func handleTxnOffsetCommit(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.TxnOffsetCommitRequest)
	resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	topics, offsets, asked := s.resolveOffsets(sc, c, plainCommit(req))
	if len(asked) > 0 {
		kinds, code := s.commitTxnOffsets(sc, req, offsets)
		for i, p := range asked {
			outcome := code
			if code == codeNone {
				outcome = groupCode(kinds[i])
			}
			p.ErrorCode = int16(txnCommitCode(outcome, c.version))
		}
	}
	for _, t := range topics {
		out := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions,
				kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: p.ErrorCode})
		}
		resp.Topics = append(resp.Topics, out)
	}
	return encode(c, resp), nil
}

// plainCommit returns the OffsetCommit request that has the same offsets as req. Its version is one with the same
// fields: 10 has topic ids, 9 leader epochs, and 5 neither.
func plainCommit(req *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	plain := &kmsg.OffsetCommitRequest{Version: 9}
	if req.Version >= 6 {
		plain.Version = 10
	} else if req.Version < 2 {
		plain.Version = 5
	}
	for _, t := range req.Topics {
		out := kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata,
			})
		}
		plain.Topics = append(plain.Topics, out)
	}
	return plain
}

// commitTxnOffsets returns a result for each offset, or an error code for all of them.
func (s *Server) commitTxnOffsets(
	sc *host.Scope, req *kmsg.TxnOffsetCommitRequest, offsets []group.Offset,
) ([]group.Kind, Code) {
	if req.Group == "" {
		return nil, codeInvalidGroupID
	}
	guard, err := s.Groups.GuardTxn(req.Group)
	if err != nil {
		return nil, codeOf(err)
	}
	ordinal, errs := s.Transactions.Enroll(sc, s.h.Now().Add(offsetsEnrollTimeout), []replica.Enrollment{{
		TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch,
		Topic: replica.OffsetsTopic, Partition: s.Groups.PartitionOf(req.Group), Add: req.Version >= 5,
	}})
	if errs[0] != nil {
		return nil, cmp.Or(finalEnrollCodes[codeOf(errs[0])], codeCoordinatorLoadInProgress)
	}
	txn := group.Transaction{ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch, Ordinal: ordinal}
	r, err := guard.Commit(sc, txn, group.Commit{
		MemberID: req.MemberID, InstanceID: deref(req.InstanceID), Generation: req.Generation, Offsets: offsets,
		MemberEpochs: req.Version >= 6,
	})
	return r.Kinds, codeOf(err)
}

// finalEnrollCodes translates the transaction coordinator's final errors. Any other becomes
// COORDINATOR_LOAD_IN_PROGRESS, which every client retries without looking for another group coordinator.
var finalEnrollCodes = map[Code]Code{
	codeInvalidProducerEpoch:     codeInvalidProducerEpoch,
	codeInvalidProducerIDMapping: codeInvalidProducerIDMapping,
	codeInvalidTxnState:          codeInvalidTxnState,
	codeTransactionAbortable:     codeTransactionAbortable,
	codeInvalidRequest:           codeInvalidRequest,
	codePolicyViolation:          codePolicyViolation,
}

// txnCommitCode replaces the codes that a version does not have.
func txnCommitCode(code Code, version int16) Code {
	switch {
	case code == codeStaleMemberEpoch && version < 6:
		return codeIllegalGeneration
	case code == codeTransactionAbortable && version < 4:
		return codeInvalidTxnState
	case code == codeCoordinatorLoadInProgress && version < 2: // Java producers before 2.0.1 take it for fatal
		return codeCoordinatorNotAvailable
	}
	return code
}
