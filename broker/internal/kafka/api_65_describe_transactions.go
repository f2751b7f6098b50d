package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/internal/host"
)

// DescribeTransactions (key 65), v0.
//
// Behavior: reports durable state. A decided transaction lists all its partitions until the last has its marker.
// Deleted topics are left out.
func handleDescribeTransactions(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeTransactionsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeTransactionsResponse)
	for _, id := range once(req.TransactionalIDs, func(id *string) string { return *id }) {
		r, err := buildReserved(c, func() kmsg.DescribeTransactionsResponseTransactionState {
			return describeTransaction(s, id)
		})
		if err != nil {
			return reply{}, err
		}
		resp.TransactionStates = append(resp.TransactionStates, r)
	}
	return encode(c, resp), nil
}

func describeTransaction(s *Server, id string) kmsg.DescribeTransactionsResponseTransactionState {
	r := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id}
	switch e, err := s.Transactions.Describe(id); {
	case err != nil:
		r.ErrorCode = int16(codeOf(err))
	case e == nil:
		r.ErrorCode = int16(codeTransactionalIDNotFound)
	default:
		r.State, r.TimeoutMillis, r.StartTimestamp = e.Status.String(), e.TimeoutMs, e.StartMs
		r.ProducerID, r.ProducerEpoch, r.Topics = e.Producer.ID, e.Producer.Epoch, transactionTopics(s, e.Partitions)
	}
	return r
}

// transactionTopics groups sorted partitions by topic.
func transactionTopics(
	s *Server, partitions []txn.Partition,
) (topics []kmsg.DescribeTransactionsResponseTransactionStateTopic) {
	for _, p := range partitions {
		t := s.Topics.ByID(p.Topic)
		if t == nil {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != t.Name {
			topics = append(topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: t.Name})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.Index)
	}
	return topics
}
