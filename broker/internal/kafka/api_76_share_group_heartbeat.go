package kafka

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// ShareGroupHeartbeat (key 76), v1.
//
// Behavior: joins, leaves and assigns partitions to a member of a share group (KIP-932); see package group. The
// response waits until what it says is durable, and so is the partition count of each new topic (rule 66).
func handleShareGroupHeartbeat(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ShareGroupHeartbeatRequest)
	resp := req.ResponseKind().(*kmsg.ShareGroupHeartbeatResponse)
	refuse := func(code Code, message string) (reply, error) {
		resp.ErrorCode, resp.ErrorMessage = int16(code), nullIfEmpty(message)
		return encode(c, resp), nil
	}
	if problem := checkShareHeartbeat(req); problem != "" {
		return refuse(codeInvalidRequest, problem)
	}
	if c.wantsAliases() {
		return refuse(codeInvalidRequest, shareAliasesText)
	}
	// A join must see the topics and the group settings that its client has just made.
	if req.MemberEpoch == group.JoinEpoch && s.Topics.CatchUp(sc) != nil {
		return refuse(codeCoordinatorLoadInProgress, "")
	}
	ev := group.ShareHeartbeat{
		MemberID: req.MemberID, Epoch: req.MemberEpoch, Topics: req.SubscribedTopicNames,
		Rack:     memberRack(c, req.RackID, req.MemberEpoch),
		ClientID: c.clientID, ClientHost: "/" + hostOf(c.conn.nc.Peer().Addr), Overrides: s.Groups.Overrides(req.GroupID),
	}
	r, err := groupcoord.Ask[group.ConsumerHeartbeatResult](sc, s.Groups, req.GroupID,
		func(t group.Token) group.Event { ev.Token = t; return ev })
	if code := resultCode(r.Kind, err); code != codeNone {
		return refuse(code, cmp.Or(r.Message, shareMessages[r.Kind], consumerMessages[r.Kind]))
	}
	if err := s.Shares.Subscribe(sc, req.GroupID, subscribedTopics(s, req, r.Assignment)); err != nil {
		return refuse(codeCoordinatorLoadInProgress, err.Error())
	}
	resp.MemberID, resp.MemberEpoch = &ev.MemberID, r.Epoch
	resp.HeartbeatIntervalMillis = int32(r.Interval.Milliseconds())
	if r.Assignment != nil {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range r.Assignment {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return encode(c, resp), nil
}

// subscribedTopics returns the topics that may be new to the group: those that a heartbeat names or is assigned.
func subscribedTopics(s *Server, req *kmsg.ShareGroupHeartbeatRequest, assigned []group.TopicPartitions) [][16]byte {
	var ids [][16]byte
	for _, t := range assigned {
		ids = append(ids, t.TopicID)
	}
	for _, name := range req.SubscribedTopicNames {
		if t := s.Topics.Live(name); t != nil && req.MemberEpoch != group.LeaveEpoch {
			ids = append(ids, t.ID)
		}
	}
	return once(ids, func(id *[16]byte) [16]byte { return *id })
}

// shareMessages replaces some of consumerMessages.
var shareMessages = map[group.Kind]string{
	group.NotFound:       "the share group does not exist",
	group.RecordTooLarge: "the subscription is too large to store; subscribe to fewer topics",
}

// checkShareHeartbeat returns what is wrong with a request, or "".
func checkShareHeartbeat(req *kmsg.ShareGroupHeartbeatRequest) string {
	switch {
	case strings.TrimSpace(req.MemberID) == "":
		return "MemberId must not be empty"
	case strings.TrimSpace(req.GroupID) == "":
		return "GroupId must not be empty"
	case req.RackID != nil && strings.TrimSpace(*req.RackID) == "":
		return "RackId must not be empty"
	case req.MemberEpoch == group.JoinEpoch && len(req.SubscribedTopicNames) == 0:
		return "a joining member must send SubscribedTopicNames"
	case req.MemberEpoch < group.LeaveEpoch:
		return "MemberEpoch must be at least -1"
	}
	return ""
}
