package kafka

import (
	"cmp"
	"encoding/base64"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// ConsumerGroupHeartbeat (key 68), v0–1.
//
// Behavior: joins, leaves and reconciles a member of a consumer group (KIP-848); see package group. The response waits
// until what it says is durable.
//
// Version notes: v1 regular expressions, and the client generates its member id (KIP-1082).
func handleConsumerGroupHeartbeat(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ConsumerGroupHeartbeatRequest)
	resp := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
	refuse := func(code Code, message string) (reply, error) {
		resp.ErrorCode, resp.ErrorMessage = int16(code), nullIfEmpty(message)
		return encode(c, resp), nil
	}
	if problem := checkConsumerHeartbeat(req); problem != "" {
		return refuse(codeInvalidRequest, problem)
	}
	// A join must see the topics and the group settings that its client has just made.
	if req.MemberEpoch == group.JoinEpoch && s.Topics.CatchUp(sc) != nil {
		return refuse(codeCoordinatorLoadInProgress, "")
	}
	ev := s.consumerHeartbeatEvent(c, req)
	r, err := groupcoord.Ask[group.ConsumerHeartbeatResult](sc, s.Groups, req.Group,
		func(t group.Token) group.Event { ev.Token = t; return ev })
	if code := resultCode(r.Kind, err); code != codeNone {
		return refuse(code, cmp.Or(r.Message, consumerMessages[r.Kind]))
	}
	resp.MemberID, resp.MemberEpoch = &ev.MemberID, r.Epoch
	resp.HeartbeatIntervalMillis = int32(r.Interval.Milliseconds())
	if r.Assignment != nil {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for _, t := range r.Assignment {
			resp.Assignment.Topics = append(resp.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return encode(c, resp), nil
}

// consumerMessages explains the errors that reach applications.
var consumerMessages = map[group.Kind]string{
	group.NotFound:           "the consumer group does not exist",
	group.UnknownMember:      "the group has no such member; join again with epoch 0",
	group.FencedEpoch:        "the member epoch is not the current one; release all partitions and join again",
	group.FencedInstance:     "another member has joined with this group.instance.id",
	group.UnreleasedInstance: "another member uses this group.instance.id; stop it, or wait for its session to end",
	group.GroupFull:          "the group has the maximum number of members",
	group.RecordTooLarge:     "the subscription is too large to store; subscribe to fewer topics or use a pattern",
}

// checkConsumerHeartbeat returns what is wrong with a request, or "".
func checkConsumerHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) string {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	joins := req.MemberEpoch == group.JoinEpoch
	switch {
	case blank(&req.MemberID) && (req.Version >= 1 || !joins):
		return "MemberId must not be empty"
	case blank(&req.Group):
		return "GroupId must not be empty"
	case blank(req.InstanceID):
		return "InstanceId must not be empty"
	case blank(req.RackID):
		return "RackId must not be empty"
	case joins && req.RebalanceTimeoutMillis < 0:
		return "a joining member must send RebalanceTimeoutMs"
	case joins && (req.Topics == nil || len(req.Topics) > 0):
		return "a joining member must send empty TopicPartitions"
	case joins && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return "a joining member must send SubscribedTopicNames or SubscribedTopicRegex"
	case req.MemberEpoch == group.StaticLeaveEpoch && req.InstanceID == nil:
		return "MemberEpoch -2 needs an InstanceId"
	case req.MemberEpoch < group.StaticLeaveEpoch:
		return "MemberEpoch must be at least -2"
	}
	return ""
}

func (s *Server) consumerHeartbeatEvent(c *call, req *kmsg.ConsumerGroupHeartbeatRequest) group.ConsumerHeartbeat {
	ev := group.ConsumerHeartbeat{
		MemberID: req.MemberID, Epoch: req.MemberEpoch, InstanceID: deref(req.InstanceID),
		Rack:     memberRack(c, req.RackID, req.MemberEpoch),
		ClientID: c.clientID, ClientHost: "/" + hostOf(c.conn.nc.Peer().Addr),
		RebalanceTimeout: time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond,
		Topics:           req.SubscribedTopicNames, Regex: req.SubscribedTopicRegex, Assignor: deref(req.ServerAssignor),
		Overrides: s.Groups.Overrides(req.Group), Filter: permissionsOf(s, c).topicFilter(),
	}
	if ev.MemberID == "" {
		ev.MemberID = base64.RawURLEncoding.EncodeToString(s.Member.NewID())
	}
	if req.Topics != nil {
		ev.Owned = make([]group.TopicPartitions, len(req.Topics))
		for i, t := range req.Topics {
			ev.Owned[i] = group.TopicPartitions{TopicID: t.TopicID, Partitions: t.Partitions}
		}
	}
	return ev
}

func nullIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// memberRack gives a member that joins without a rack id the zone of its connection. Later, null means "unchanged".
func memberRack(c *call, rack *string, epoch int32) string {
	if rack == nil && epoch == group.JoinEpoch {
		return c.conn.client.Zone()
	}
	if deref(rack) == "" {
		return ""
	}
	return c.conn.client.RackOrZone(*rack)
}
