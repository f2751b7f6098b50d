package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// SyncGroup (key 14), v0–5.
//
// Behavior: the leader hands in the assignment; every member gets its part once it is durable.
//
// Version notes: v3 static members; v5 protocol type and name are checked.
func handleSyncGroup(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.SyncGroupRequest)
	resp := req.ResponseKind().(*kmsg.SyncGroupResponse)
	if req.Group == "" {
		resp.ErrorCode = int16(codeInvalidGroupID)
		return encode(c, resp), nil
	}
	if c.version >= 5 && (req.ProtocolType == nil || req.Protocol == nil) {
		resp.ErrorCode = int16(codeInconsistentGroupProtocol)
		return encode(c, resp), nil
	}
	ev := group.Sync{MemberID: req.MemberID, InstanceID: deref(req.InstanceID), Generation: req.Generation,
		ProtocolType: deref(req.ProtocolType), Protocol: deref(req.Protocol)}
	for i := range req.GroupAssignment {
		a := &req.GroupAssignment[i]
		ev.Assignments = append(ev.Assignments, group.Assignment{MemberID: a.MemberID, Data: a.MemberAssignment})
	}
	r, err := groupcoord.Ask[group.SyncResult](sc, s.Groups, req.Group,
		func(t group.Token) group.Event { ev.Token = t; return ev })
	resp.ErrorCode, resp.MemberAssignment = int16(resultCode(r.Kind, err)), orEmpty(r.Assignment)
	if r.ProtocolType != "" {
		resp.ProtocolType, resp.Protocol = kmsg.StringPtr(r.ProtocolType), kmsg.StringPtr(r.Protocol)
	}
	if err := reserveFor(c, resp); err != nil {
		return reply{}, err
	}
	return encode(c, resp), nil
}
