package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/internal/host"
)

// codeTopicAuthFailed is what Kafka tells a client that adds an internal topic to a transaction.
const codeTopicAuthFailed Code = 29

// AddPartitionsToTxn (key 24), v0–5.
//
// Behavior: adds all partitions or none. If one is unknown or internal, the others are OPERATION_NOT_ATTEMPTED. While
// the previous transaction completes, the request is held for up to a second, and then is CONCURRENT_TRANSACTIONS.
//
// Version notes: v2 PRODUCER_FENCED; v4 many transactions, verify_only and the offsets topic (KIP-890).
func handleAddPartitionsToTxn(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.AddPartitionsToTxnRequest)
	resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	if c.version >= 4 {
		id := func(t *kmsg.AddPartitionsToTxnRequestTransaction) string { return t.TransactionalID }
		for _, t := range once(req.Transactions, id) {
			resp.Transactions = append(resp.Transactions, kmsg.AddPartitionsToTxnResponseTransaction{
				TransactionalID: t.TransactionalID, Topics: addPartitionsToTxn(s, sc, c.version, &t),
			})
		}
		return encode(c, resp), nil
	}
	want := kmsg.AddPartitionsToTxnRequestTransaction{
		TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch,
	}
	for _, t := range req.Topics {
		want.Topics = append(want.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(t))
	}
	for _, t := range addPartitionsToTxn(s, sc, c.version, &want) {
		r := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			r.Partitions = append(r.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, r)
	}
	return encode(c, resp), nil
}

func addPartitionsToTxn(
	s *Server, sc *host.Scope, version int16, want *kmsg.AddPartitionsToTxnRequestTransaction,
) (topics []kmsg.AddPartitionsToTxnResponseTransactionTopic) {
	partitions, codes := resolveTxnPartitions(s, version, want)
	if slices.Contains(codes, codeUnknownTopicOrPartition) && s.Topics.CatchUp(sc) == nil {
		partitions, codes = resolveTxnPartitions(s, version, want)
	}
	if len(partitions) == len(codes) {
		_, errs := s.Transactions.EnrollLocal(sc, txncoord.Enrollment{
			ID: want.TransactionalID, Producer: txn.Producer{ID: want.ProducerID, Epoch: want.ProducerEpoch},
			Add: !want.VerifyOnly, Partitions: partitions,
		})
		for i, err := range errs {
			codes[i] = transactionCode(err, version >= 2)
		}
	}
	for _, t := range want.Topics {
		r := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			r.Partitions = append(r.Partitions,
				kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p, ErrorCode: int16(codes[0])})
			codes = codes[1:]
		}
		topics = append(topics, r)
	}
	return topics
}

// resolveTxnPartitions returns the valid partitions of want, and a code for every partition. The codes are the response
// if any partition is invalid, so a valid one has OPERATION_NOT_ATTEMPTED.
func resolveTxnPartitions(
	s *Server, version int16, want *kmsg.AddPartitionsToTxnRequestTransaction,
) (valid []txn.Partition, codes []Code) {
	for _, wanted := range want.Topics {
		t := s.Topics.Live(wanted.Topic)
		for _, p := range wanted.Partitions {
			switch {
			case t == nil || !t.Has(p):
				codes = append(codes, codeUnknownTopicOrPartition)
			case t.Internal && (version < 4 || t.Name != replica.OffsetsTopic):
				codes = append(codes, codeTopicAuthFailed)
			default:
				codes = append(codes, codeOperationNotAttempted)
				valid = append(valid, txn.Partition{Topic: t.ID, Index: p})
			}
		}
	}
	return valid, codes
}
