package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/host"
)

const removeControllerAdvice = "controllers cannot be removed through the Kafka protocol; use weir cluster remove"

// RemoveRaftVoter (key 81), v0.
//
// Behavior: UNSUPPORTED_VERSION, as from Kafka with a static quorum.
func handleRemoveRaftVoter(_ *Server, _ *host.Scope, c *call) (reply, error) {
	resp := c.req.ResponseKind().(*kmsg.RemoveRaftVoterResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(codeUnsupportedVersion), new(removeControllerAdvice)
	return encode(c, resp), nil
}

// UnregisterController (key 94), v0.
//
// Behavior: CONTROLLER_ID_NOT_REGISTERED for a node outside the quorum, and otherwise as for RemoveRaftVoter. A
// controller has no registration besides its place in the quorum.
func handleUnregisterController(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.UnregisterControllerRequest)
	resp := req.ResponseKind().(*kmsg.UnregisterControllerResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	resp.ErrorCode, resp.ErrorMessage = int16(codeUnsupportedVersion), new(removeControllerAdvice)
	q, err := s.Member.Quorum(sc)
	named := func(m session.QuorumMember) bool { return m.ID == req.ControllerID }
	if err == nil && !slices.ContainsFunc(q.Members, named) {
		resp.ErrorCode = int16(codeControllerIDNotRegistered)
		resp.ErrorMessage = new(fmt.Sprintf("node %d is not a controller", req.ControllerID))
	}
	return encode(c, resp), nil
}
