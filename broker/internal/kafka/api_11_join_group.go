package kafka

import (
	"encoding/hex"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// JoinGroup (key 11), v0–9.
//
// Behavior: see package group. The answer comes when the join phase ends.
//
// Version notes: v1 rebalance timeout; v4 MEMBER_ID_REQUIRED for new members (KIP-394); v5 static members
// (KIP-345); v7 protocol type in the answer; v8 reason; v9 skip assignment (KIP-814).
func handleJoinGroup(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.JoinGroupRequest)
	resp := req.ResponseKind().(*kmsg.JoinGroupResponse)
	r := s.joinGroup(sc, c, req)
	resp.ErrorCode, resp.Generation = int16(groupCode(r.Kind)), r.Generation
	resp.LeaderID, resp.MemberID, resp.SkipAssignment = r.Leader, r.MemberID, r.SkipAssignment
	if r.Protocol != "" || c.version < 7 {
		resp.Protocol = kmsg.StringPtr(r.Protocol)
	}
	if r.ProtocolType != "" {
		resp.ProtocolType = kmsg.StringPtr(r.ProtocolType)
	}
	for _, m := range r.Members {
		jm := kmsg.NewJoinGroupResponseMember()
		jm.MemberID, jm.ProtocolMetadata = m.MemberID, m.Metadata
		if m.InstanceID != "" {
			jm.InstanceID = kmsg.StringPtr(m.InstanceID)
		}
		resp.Members = append(resp.Members, jm)
	}
	if err := reserveFor(c, resp); err != nil {
		return reply{}, err
	}
	return encode(c, resp), nil
}

func (s *Server) joinGroup(sc *host.Scope, c *call, req *kmsg.JoinGroupRequest) group.JoinResult {
	session := time.Duration(req.SessionTimeoutMillis) * time.Millisecond
	rebalance := session // also of who names none
	if c.version >= 1 && req.RebalanceTimeoutMillis > 0 {
		rebalance = time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond
	}
	ev := group.Join{
		MemberID: req.MemberID, FreshID: s.memberID(c.clientID), InstanceID: deref(req.InstanceID),
		ClientID: c.clientID, ClientHost: "/" + hostOf(c.conn.nc.Peer().Addr),
		SessionTimeout: session, RebalanceTimeout: rebalance, ProtocolType: req.ProtocolType,
		RequireKnownID: c.version >= 4, SkipAssignment: c.version >= 9,
	}
	for i := range req.Protocols {
		ev.Protocols = append(ev.Protocols, group.Protocol{Name: req.Protocols[i].Name, Metadata: req.Protocols[i].Metadata})
	}
	r, err := groupcoord.Ask[group.JoinResult](sc, s.Groups, req.Group,
		func(t group.Token) group.Event { ev.Token = t; return ev })
	if err == nil {
		return r
	}
	return group.JoinResult{Kind: kindOfCode(codeOf(err)), Generation: -1, MemberID: req.MemberID}
}

// memberID draws an id for a new member: the client's id and 16 random bytes, as Kafka does.
func (s *Server) memberID(clientID string) string {
	id := s.Member.NewID()
	if len(clientID) > 200 {
		clientID = clientID[:200]
	}
	return clientID + "-" + hex.EncodeToString(id)
}

// kindOfCode is for answers that must be given without asking a group.
func kindOfCode(c Code) group.Kind {
	if c == codeCoordinatorNotAvailable {
		return group.NotAvailable
	}
	return group.NotCoordinator
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// hostOf is the host part of an address.
func hostOf(addr string) string {
	if i := strings.LastIndexByte(addr, ':'); i >= 0 {
		return strings.Trim(addr[:i], "[]")
	}
	return addr
}
