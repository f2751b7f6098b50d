package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// UnregisterBroker (key 64), v0.
//
// Behavior: changes nothing. A broker that is unknown or has deregistered itself is BROKER_ID_NOT_REGISTERED. Any other
// is INVALID_REQUEST, because WAL recovery and garbage collection depend on its registration.
func handleUnregisterBroker(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.UnregisterBrokerRequest)
	resp := req.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	stale := s.Topics.CatchUp(sc) != nil
	var b metadata.Broker
	var known bool
	s.Member.Meta.Read(func(state *metadata.State) { b, known = state.Broker(req.BrokerID) })
	code, text := codeInvalidRequest, ""
	switch {
	case stale:
		code, text = codeRequestTimedOut, "the controllers did not respond"
	case !known || b.Deregistered:
		code, text = codeBrokerIDNotRegistered, fmt.Sprintf("broker %d is not registered", req.BrokerID)
	case b.Live:
		text = fmt.Sprintf("broker %d is live; to remove it from a cluster, stop it with SIGTERM", b.ID)
	default:
		text = fmt.Sprintf("broker %d is fenced and gets no partitions; weir keeps its registration for recovery", b.ID)
	}
	resp.ErrorCode, resp.ErrorMessage = int16(code), &text
	return encode(c, resp), nil
}
