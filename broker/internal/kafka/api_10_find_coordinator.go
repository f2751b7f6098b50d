package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
)

// Kinds of coordinator that FindCoordinator asks for.
const (
	coordinatorGroup       = 0
	coordinatorTransaction = 1
)

// FindCoordinator (key 10), v0–6.
//
// Behavior: a group's coordinator is the owner of the partition of the offsets topic that the group belongs to; that
// topic is created with the first question. A coordinator that is not live for the moment is
// COORDINATOR_NOT_AVAILABLE. A transaction key is refused with CLUSTER_AUTHORIZATION_FAILED: both librdkafka and the
// Java client treat that code as fatal and show its message. Other key types get INVALID_REQUEST.
//
// Version notes: v1 key type; v4 many keys at once (KIP-699).
func handleFindCoordinator(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.FindCoordinatorRequest)
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	code, text := codeNone, ""
	switch {
	case req.CoordinatorType == coordinatorTransaction:
		code, text = codeClusterAuthFailed, "weir does not support transactions; remove transactional.id"
	case req.CoordinatorType != coordinatorGroup:
		code, text = codeInvalidRequest, "weir has no coordinator for this key type; only consumer groups are supported"
	default:
		sc, cancel := s.within(sc, 0)
		defer cancel()
		code = codeOf(s.Admin.EnsureOffsetsTopic(sc))
	}
	live := s.Member.Brokers()
	if c.version < 4 {
		n, code := s.coordinatorFor(live, req.CoordinatorKey, code)
		resp.ErrorCode, resp.NodeID, resp.Host, resp.Port = int16(code), n.ID, n.Host, n.Port
		if text != "" {
			resp.ErrorMessage = kmsg.StringPtr(text)
		}
		return encode(c, resp), nil
	}
	for _, key := range once(req.CoordinatorKeys, func(key *string) string { return *key }) {
		n, code := s.coordinatorFor(live, key, code)
		r := kmsg.NewFindCoordinatorResponseCoordinator()
		r.Key, r.ErrorCode, r.NodeID, r.Host, r.Port = key, int16(code), n.ID, n.Host, n.Port
		if text != "" {
			r.ErrorMessage = kmsg.StringPtr(text)
		}
		resp.Coordinators = append(resp.Coordinators, r)
	}
	return encode(c, resp), nil
}

// coordinatorFor finds a group's coordinator among the live brokers, unless the request has failed with code.
func (s *Server) coordinatorFor(live []session.Endpoint, group string, code Code) (session.Endpoint, Code) {
	nobody := session.Endpoint{ID: -1, Port: -1}
	if code == codeInvalidRequest || code == codeClusterAuthFailed {
		return nobody, code
	}
	if code != codeNone {
		return nobody, codeCoordinatorNotAvailable
	}
	if n, there := session.FindEndpoint(live, s.Groups.Locate(group)); there {
		return n, codeNone
	}
	return nobody, codeCoordinatorNotAvailable
}
