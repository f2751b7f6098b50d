package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/streamsgroup"
	"github.com/weirmq/weir/internal/host"
)

// Kafka's defaults for the settings that clients need in order to report on warm-up tasks. weir assigns no such tasks,
// and neither does Kafka's sticky assignor.
const (
	taskOffsetIntervalMs  = 60_000
	acceptableRecoveryLag = 10_000
)

// internalTopicsWait bounds how long a heartbeat creates internal topics. The next heartbeat goes on with the rest.
const internalTopicsWait = 2 * time.Second

// StreamsGroupHeartbeat (key 88), v0–1.
//
// Behavior: joins, leaves and reconciles a member of a streams group (KIP-1071); see package streamsgroup. The response
// waits until what it says is durable. A join needs Describe on every topic of its topology. Missing internal topics
// are created if the sender may create them all.
//
// Version notes: v1 MISSING_CLIENT_TAGS. No topology description is ever asked for (KIP-1331).
func handleStreamsGroupHeartbeat(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.StreamsGroupHeartbeatRequest)
	resp := req.ResponseKind().(*kmsg.StreamsGroupHeartbeatResponse)
	resp.Default()
	resp.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{}
	refuse := func(code Code, message string) (reply, error) {
		resp.ErrorCode, resp.ErrorMessage = int16(code), nullIfEmpty(message)
		return encode(c, resp), nil
	}
	if problem := checkStreamsHeartbeat(req); problem != "" {
		return refuse(codeInvalidRequest, problem)
	}
	h, sender := streamsHeartbeat(c, req), permissionsOf(s, c)
	if req.MemberEpoch == streamsgroup.JoinEpoch { // only a join can create a streams group
		if code, message := admitStreamsJoin(sc, sender, req.Topology, h); code != codeNone {
			return refuse(code, message)
		}
	}
	h.Settings = s.Groups.StreamsSettings(req.Group)
	r, err := groupcoord.Ask[group.StreamsHeartbeatResult](sc, s.Groups, req.Group,
		func(t group.Token) group.Event { return group.StreamsHeartbeat{Token: t, Request: h} })
	if code := resultCode(r.Kind, err); code != codeNone {
		return refuse(code, r.Message)
	}
	resp.MemberID, resp.MemberEpoch = req.MemberID, r.Response.Epoch
	if req.MemberEpoch < 0 {
		return encode(c, resp), nil
	}
	resp.HeartbeatIntervalMillis = int32(h.Settings.Heartbeat.Milliseconds())
	resp.TaskOffsetIntervalMillis, resp.AcceptableRecoveryLag = taskOffsetIntervalMs, acceptableRecoveryLag
	for _, status := range r.Response.Statuses {
		if status.Code == streamsgroup.MissingInternalTopics {
			status.Detail += createStreamsTopics(sc, sender, r.Response.Missing)
		}
		if status.Code != streamsgroup.MissingClientTags || req.Version >= 1 {
			resp.Status = append(resp.Status,
				kmsg.StreamsGroupHeartbeatResponseStatus{StatusCode: int8(status.Code), StatusDetail: status.Detail})
		}
	}
	if a := r.Response.Assignment; a != nil {
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = wireTasks(a.Active), wireTasks(a.Standby), wireTasks(nil)
	}
	resp.EndpointInformationEpoch = r.Response.EndpointEpoch
	resp.PartitionsByUserEndpoint = convertAll(r.Response.Endpoints, wireEndpoint)
	return encode(c, resp), nil
}

// checkStreamsHeartbeat returns what is wrong with a request, or "".
func checkStreamsHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) string {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	joins, reports := req.MemberEpoch == streamsgroup.JoinEpoch, req.ActiveTasks != nil
	switch {
	case blank(&req.MemberID):
		return "MemberId must not be empty"
	case blank(&req.Group):
		return "GroupId must not be empty"
	case blank(req.InstanceID):
		return "InstanceId must not be empty"
	case blank(req.RackID):
		return "RackId must not be empty"
	case joins && req.RebalanceTimeoutMillis < 0:
		return "a joining member must send RebalanceTimeoutMs"
	case reports != (req.StandbyTasks != nil) || reports != (req.WarmupTasks != nil):
		return "send all or none of ActiveTasks, StandbyTasks and WarmupTasks"
	case joins && (!reports || len(req.ActiveTasks)+len(req.StandbyTasks)+len(req.WarmupTasks) > 0):
		return "a joining member must send empty ActiveTasks, StandbyTasks and WarmupTasks"
	case joins != (req.Topology != nil):
		return "a member must send its Topology when it joins, and only then"
	case req.MemberEpoch == streamsgroup.StaticLeaveEpoch && req.InstanceID == nil:
		return "MemberEpoch -2 needs an InstanceId"
	case req.MemberEpoch < streamsgroup.StaticLeaveEpoch:
		return "MemberEpoch must be at least -2"
	case joins && slices.ContainsFunc(req.Topology.Subtopologies,
		func(s kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) bool { return len(s.SourceTopicRegex) > 0 }):
		return "source topic patterns are not supported; name the topics, or use group.protocol=classic"
	}
	return ""
}

// admitStreamsJoin checks the topology, which it adds to h.
func admitStreamsJoin(
	sc *host.Scope, sender permissions, wire *kmsg.StreamsGroupHeartbeatRequestTopology, h *streamsgroup.Heartbeat,
) (Code, string) {
	if sender.s.Topics.CatchUp(sc) != nil { // so that a source topic that was just created is not reported missing
		return codeCoordinatorLoadInProgress, ""
	}
	var err error
	if h.Topology, err = streamsgroup.NewTopology(wire.Epoch, convertAll(wire.Subtopologies, subtopologyOf)); err != nil {
		return codeStreamsInvalidTopology, err.Error()
	}
	for _, name := range h.Topology.Topics() {
		if err := admin.CheckTopicName(name); err != nil {
			return codeStreamsInvalidTopology, err.Error()
		}
		_, reserved := sender.s.Topics.Reserved(name)
		if t := sender.s.Topics.Live(name); reserved && (t == nil || t.Internal) {
			return codeStreamsInvalidTopology, "a topology cannot use the broker's internal topic " + name
		}
	}
	for _, name := range h.Topology.Topics() {
		if code := sender.check(acl.Describe, acl.Topic, name); code != codeNone {
			return code, ""
		}
	}
	return codeNone, ""
}

// createStreamsTopics creates a topology's internal topics as CreateTopics would, and returns what to add to the status
// about a failure. A topic that is not done in time, or that another member has created, does not count as a failure.
func createStreamsTopics(sc *host.Scope, sender permissions, topics []streamsgroup.InternalTopic) string {
	var denied []string
	for _, t := range topics {
		if !sender.mayOnCluster(acl.Create) && sender.check(acl.Create, acl.Topic, t.Name) != codeNone {
			denied = append(denied, t.Name)
		}
	}
	if len(denied) > 0 {
		return "; not authorized to create " + streamsgroup.Summarize(denied)
	}
	s := sender.s
	sc, cancel := sc.Child(s.h.Now().Add(internalTopicsWait))
	defer cancel()
	failures := make([]string, len(topics))
	admin.Each(sc, s.h, len(topics), func(i int) string { return admin.NameKey(topics[i].Name) }, func(i int) {
		r, _ := s.createRequested(sc, sender.client, creatableTopic(topics[i]), false)
		if !slices.Contains([]Code{codeNone, codeTopicAlreadyExists, codeRequestTimedOut}, Code(r.ErrorCode)) {
			failures[i] = fmt.Sprintf("; cannot create %s: %s", topics[i].Name, deref(r.ErrorMessage))
		}
	})
	return cmp.Or(failures...)
}
