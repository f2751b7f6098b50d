package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// LeaveGroup (key 13), v0–5.
//
// Behavior: removes members and starts a rebalance if any was there.
//
// Version notes: v3 many members, static ones by instance id (KIP-345); v5 reason.
func handleLeaveGroup(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.LeaveGroupRequest)
	resp := req.ResponseKind().(*kmsg.LeaveGroupResponse)
	if req.Group == "" {
		resp.ErrorCode = int16(codeInvalidGroupID)
		return encode(c, resp), nil
	}
	leavers := []group.Leaver{{MemberID: req.MemberID}}
	if c.version >= 3 {
		leavers = leavers[:0]
		for i := range req.Members {
			m := &req.Members[i]
			leavers = append(leavers, group.Leaver{MemberID: m.MemberID, InstanceID: deref(m.InstanceID)})
		}
	}
	r, err := groupcoord.Ask[group.LeaveResult](sc, s.Groups, req.Group,
		func(t group.Token) group.Event { return group.Leave{Token: t, Members: leavers} })
	code := resultCode(r.Kind, err)
	if c.version < 3 {
		if code == codeNone && len(r.Members) == 1 {
			code = groupCode(r.Members[0])
		}
		resp.ErrorCode = int16(code)
		return encode(c, resp), nil
	}
	resp.ErrorCode = int16(code)
	for i := range r.Members {
		m := kmsg.NewLeaveGroupResponseMember()
		m.MemberID, m.ErrorCode = req.Members[i].MemberID, int16(groupCode(r.Members[i]))
		m.InstanceID = req.Members[i].InstanceID
		resp.Members = append(resp.Members, m)
	}
	return encode(c, resp), nil
}
