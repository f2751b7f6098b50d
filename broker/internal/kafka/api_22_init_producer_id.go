package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/internal/host"
)

// InitProducerId (key 22), v0–5.
//
// Behavior: an idempotent producer gets an id nobody ever had, at epoch 0, also if it presents one. Ids come in blocks
// from the controller, so they survive restarts without a command each. A transactional producer gets the id of its
// transactional id at a higher epoch, after any open transaction is aborted. Where FindCoordinator explains that
// transactions are unavailable, it is TRANSACTIONAL_ID_AUTHORIZATION_FAILED. An empty transactional id, or only one of
// producer id and epoch, is INVALID_REQUEST.
//
// Version notes: v3 the producer's current id and epoch (KIP-360); v4 PRODUCER_FENCED.
func handleInitProducerID(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.InitProducerIDRequest)
	resp := req.ResponseKind().(*kmsg.InitProducerIDResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	producer, code := initProducer(s, sc, c.sender(), req)
	resp.ProducerID, resp.ProducerEpoch, resp.ErrorCode = producer.ID, producer.Epoch, int16(code)
	return encode(c, resp), nil
}

func initProducer(
	s *Server, sc *host.Scope, sender replica.Sender, req *kmsg.InitProducerIDRequest,
) (txn.Producer, Code) {
	id := req.TransactionalID
	if id != nil && txn.CheckID(*id) != nil || (req.ProducerID == -1) != (req.ProducerEpoch == -1) {
		return txn.NoProducer, codeInvalidRequest
	}
	if id == nil {
		fresh, err := s.producer.NextIdempotent(sc)
		if err != nil {
			return txn.NoProducer, codeCoordinatorLoadInProgress // the other one has Java clients look for a coordinator
		}
		return txn.Producer{ID: fresh}, codeNone
	}
	if code, _ := ensureCoordinatorTopic(s, sc, txn.LogTopic); code == codeClusterAuthFailed {
		return txn.NoProducer, codeTransactionalIDAuthFailed
	}
	current := txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	producer, err := s.Transactions.InitProducer(sc, &sender, *id, current, req.TransactionTimeoutMillis)
	return producer, transactionCode(err, req.Version >= 4)
}
