package kafka

import (
	"errors"
	"regexp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/internal/host"
)

// coordinatorTopics holds the internal topic of each key type: group, transaction and share.
var coordinatorTopics = []string{replica.OffsetsTopic, txn.LogTopic, delivery.StateTopic}

const (
	coordinatorGroup = iota
	coordinatorTransaction
	coordinatorShare
)

// shareKeyPattern matches group:topic id:partition.
var shareKeyPattern = regexp.MustCompile(`^.*\S.*:[\w-]{22}:-?\d{1,10}$`)

// FindCoordinator (key 10), v0–6.
//
// Behavior: a key's coordinator leads the key's partition of an internal topic, which the first request creates. A
// coordinator that is not live for the moment is COORDINATOR_NOT_AVAILABLE. If an ordinary topic has the internal
// topic's name, the code is CLUSTER_AUTHORIZATION_FAILED: both librdkafka and the Java client treat that as fatal and
// show its message. Unknown key types and malformed share keys are INVALID_REQUEST.
//
// Version notes: v1 key type; v4 many keys at once (KIP-699); v6 share keys.
func handleFindCoordinator(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.FindCoordinatorRequest)
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	router := coordinator.Router[replica.Machine]{Member: s.Member, Topics: s.Topics}
	keyType := int(req.CoordinatorType)
	code, text := codeInvalidRequest, "unknown coordinator key type"
	if keyType >= 0 && keyType < len(coordinatorTopics) && (keyType != coordinatorShare || c.version >= 6) {
		router.Name = coordinatorTopics[keyType]
		code, text = ensureCoordinatorTopic(s, sc, router.Name)
	}
	live, fallbacks := s.brokersFor(c), fallbacksFor(s, c)
	find := func(key string) kmsg.FindCoordinatorResponseCoordinator {
		r := kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorCode: int16(code)}
		switch n, found := session.FindEndpoint(live, router.Locate(key)); {
		case text != "":
			r.ErrorMessage = &text
		case keyType == coordinatorShare && !shareKeyPattern.MatchString(key):
			r.ErrorCode, r.ErrorMessage = int16(codeInvalidRequest), new("a share key has the form group:topicId:partition")
		case code != codeNone || !found:
			r.ErrorCode = int16(codeCoordinatorNotAvailable)
		default:
			n = asCoordinator(n, fallbacks)
			r.NodeID, r.Host, r.Port = n.ID, n.Host, n.Port
		}
		return r
	}
	if c.version < 4 {
		r := find(req.CoordinatorKey)
		resp.ErrorCode, resp.ErrorMessage = r.ErrorCode, r.ErrorMessage
		resp.NodeID, resp.Host, resp.Port = r.NodeID, r.Host, r.Port
	}
	for _, key := range once(req.CoordinatorKeys, func(key *string) string { return *key }) {
		resp.Coordinators = append(resp.Coordinators, find(key))
	}
	return encode(c, resp), nil
}

// ensureCoordinatorTopic creates an internal topic if necessary. It returns a text only with an error that the client
// should not retry.
func ensureCoordinatorTopic(s *Server, sc *host.Scope, name string) (code Code, text string) {
	sc, cancel := s.within(sc, 0)
	defer cancel()
	switch err := s.Admin.EnsureInternalTopic(sc, name); {
	case errors.Is(err, admin.ErrUnusable):
		return codeClusterAuthFailed, err.Error()
	case err != nil:
		return codeCoordinatorNotAvailable, ""
	}
	return codeNone, ""
}
