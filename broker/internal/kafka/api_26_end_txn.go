package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/internal/host"
)

// EndTxn (key 26), v0–5.
//
// Behavior: responds once the decision is durable; the markers follow. A retry with the same outcome succeeds, and one
// with the opposite outcome is INVALID_TXN_STATE.
//
// Version notes: v2 PRODUCER_FENCED; v5 bumps the epoch, returns the next producer id and epoch, and accepts the abort
// of a transaction without partitions (KIP-890).
func handleEndTxn(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.EndTxnRequest)
	resp := req.ResponseKind().(*kmsg.EndTxnResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	producer := txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	next, err := s.Transactions.End(sc, req.TransactionalID, producer, req.Commit, c.version >= 5)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = int16(transactionCode(err, c.version >= 2)), next.ID, next.Epoch
	return encode(c, resp), nil
}
