package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// Heartbeat (key 12), v0–4.
//
// Behavior: keeps a member's session; REBALANCE_IN_PROGRESS tells it to join again.
//
// Version notes: v3 static members.
func handleHeartbeat(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.HeartbeatRequest)
	resp := req.ResponseKind().(*kmsg.HeartbeatResponse)
	if req.Group == "" {
		resp.ErrorCode = int16(codeInvalidGroupID)
		return encode(c, resp), nil
	}
	r, err := groupcoord.Ask[group.HeartbeatResult](sc, s.Groups, req.Group, func(t group.Token) group.Event {
		return group.Heartbeat{
			Token: t, MemberID: req.MemberID, InstanceID: deref(req.InstanceID), Generation: req.Generation,
		}
	})
	resp.ErrorCode = int16(resultCode(r.Kind, err))
	return encode(c, resp), nil
}
