package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// UnregisterBroker (key 64), v0.
//
// Behavior: forgets a fenced broker whose WALs are recovered. A broker that is unknown or has deregistered itself is
// BROKER_ID_NOT_REGISTERED. Any other is INVALID_REQUEST, because WAL recovery depends on its registration.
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
		result, err := s.Member.Meta.Propose(sc, metadata.NewCommand(&metadatapb.ForgetBroker{Broker: b.ID, Epoch: b.Epoch}))
		text = result.GetDetail()
		change := access.Change{Action: "UnregisterBroker", Name: fmt.Sprint(b.ID)}
		if err != nil {
			c.identity.LogChange(change, replica.ErrTimeout)
			code, text = codeRequestTimedOut, "the controllers did not respond"
		} else if result.GetRefusal() == metadatapb.Refusal_REFUSAL_NONE {
			c.identity.LogChange(change, nil)
			return encode(c, resp), nil
		}
	}
	resp.ErrorCode, resp.ErrorMessage = int16(code), &text
	return encode(c, resp), nil
}
