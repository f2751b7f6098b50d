package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/internal/host"
)

// AddOffsetsToTxn (key 25), v0–4.
//
// Behavior: adds the group's partition of the offsets topic to the transaction, and creates that topic if necessary.
//
// Version notes: v2 PRODUCER_FENCED.
func handleAddOffsetsToTxn(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.AddOffsetsToTxnRequest)
	resp := req.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	err := s.Admin.EnsureInternalTopic(sc, replica.OffsetsTopic)
	offsets := s.Topics.ByName(replica.OffsetsTopic)
	if err != nil || offsets == nil {
		resp.ErrorCode = int16(codeCoordinatorNotAvailable)
		return encode(c, resp), nil
	}
	_, errs := s.Transactions.EnrollLocal(sc, txncoord.Enrollment{
		ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, Add: true,
		Partitions: []txn.Partition{{Topic: offsets.ID, Index: s.Groups.PartitionOf(req.Group)}},
	})
	resp.ErrorCode = int16(transactionCode(errs[0], c.version >= 2))
	return encode(c, resp), nil
}
