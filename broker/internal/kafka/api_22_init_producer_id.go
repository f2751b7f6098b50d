package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
)

// InitProducerId (key 22), v0–5.
//
// Behavior: a producer id nobody ever had, at epoch 0, for idempotent producers. Ids come in blocks from
// the controller, so they survive restarts without a command each. A request with a producer id of its
// own (v3+, an idempotent producer that lost its sequence) gets a fresh id. A transactional id is refused
// with TRANSACTIONAL_ID_AUTHORIZATION_FAILED. An empty one, or only one of producer id and epoch, is INVALID_REQUEST.
func handleInitProducerID(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.InitProducerIDRequest)
	resp := req.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	if req.TransactionalID != nil && *req.TransactionalID == "" || (req.ProducerID == -1) != (req.ProducerEpoch == -1) {
		resp.ErrorCode = int16(codeInvalidRequest)
		return encode(c, resp), nil
	}
	if req.TransactionalID != nil {
		resp.ErrorCode = int16(codeTransactionalIDAuthFailed)
		return encode(c, resp), nil
	}
	sc, cancel := s.within(sc, 0)
	defer cancel()
	id, err := s.producer.Next(sc)
	if err != nil {
		resp.ErrorCode = int16(codeCoordinatorLoadInProgress) // the other one has Java clients look for a coordinator
		return encode(c, resp), nil
	}
	resp.ProducerID, resp.ProducerEpoch = id, 0
	return encode(c, resp), nil
}
