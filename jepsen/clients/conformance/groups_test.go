//go:build integration && kafka

package conformance

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const unknownMember = "stranger"

func findCoordinatorCases(r *run) {
	find := func(name string, kind int8, key string) {
		r.ask(name, &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKey: key, CoordinatorKeys: []string{key}})
	}
	find("group", 0, "g")
	find("transaction", 1, "x")
	find("empty key", 0, "")
	find("unknown type", 9, "g")
}

func joinGroup(group, member string) *kmsg.JoinGroupRequest {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{barrierTopic}}
	return &kmsg.JoinGroupRequest{
		Group: group, MemberID: member, SessionTimeoutMillis: 600000, RebalanceTimeoutMillis: 60000,
		ProtocolType: "consumer",
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
}

// join makes a new group with one member at generation 1.
func join(r *run, name string) (group, member string) {
	group = r.prefix + name
	resp := r.ask("first join", joinGroup(group, "")).(*kmsg.JoinGroupResponse)
	if resp.ErrorCode != 0 {
		r.ask("join with the given id", joinGroup(group, resp.MemberID))
	}
	return group, resp.MemberID
}

func syncGroup(group, member string, generation int32) *kmsg.SyncGroupRequest {
	return &kmsg.SyncGroupRequest{
		Group: group, MemberID: member, Generation: generation, ProtocolType: new("consumer"), Protocol: new("range"),
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member, MemberAssignment: []byte("work")}},
	}
}

// stableGroup is join followed by the assignment.
func stableGroup(r *run, name string) (group, member string) {
	group, member = join(r, name)
	r.ask("assign", syncGroup(group, member, 1))
	return group, member
}

func joinGroupCases(r *run) {
	g, member := stableGroup(r, "g")
	variant := func(name string, edit func(*kmsg.JoinGroupRequest)) {
		req := joinGroup(g, "")
		edit(req)
		r.ask(name, req)
	}
	variant("empty group", func(req *kmsg.JoinGroupRequest) { req.Group = "" })
	variant("short session", func(req *kmsg.JoinGroupRequest) { req.SessionTimeoutMillis = 1 })
	variant("long session", func(req *kmsg.JoinGroupRequest) { req.SessionTimeoutMillis = 1 << 30 })
	variant("other protocol type", func(req *kmsg.JoinGroupRequest) { req.ProtocolType = "connect" })
	variant("other protocol", func(req *kmsg.JoinGroupRequest) { req.Protocols[0].Name = "sticky" })
	variant("no protocols", func(req *kmsg.JoinGroupRequest) { req.Protocols = nil })
	r.ask("unknown member", joinGroup(g, unknownMember))
	r.ask("unknown group and member", joinGroup("missing", unknownMember))
	r.ask("rejoin", joinGroup(g, member))
	if r.version >= 5 {
		static := joinGroup(r.prefix+"static", "")
		static.InstanceID = new("instance")
		first := r.ask("static member", static).(*kmsg.JoinGroupResponse).MemberID
		r.ask("assign", syncGroup(static.Group, first, 1))
		r.ask("static member returns", static)
		static.MemberID = first
		r.ask("fenced instance", static)
	}
}

func syncGroupCases(r *run) {
	g, member := join(r, "g")
	r.ask("wrong generation", syncGroup(g, member, 7))
	r.ask("unknown member", syncGroup(g, unknownMember, 1))
	r.ask("unknown group", syncGroup("missing", unknownMember, 1))
	r.ask("empty group", syncGroup("", unknownMember, 1))
	req := syncGroup(g, member, 1)
	req.Protocol = new("sticky")
	r.ask("other protocol", req)
	r.ask("valid", syncGroup(g, member, 1))
}

func heartbeatCases(r *run) {
	g, member := join(r, "g")
	r.ask("before the assignment", &kmsg.HeartbeatRequest{Group: g, MemberID: member, Generation: 1})
	r.ask("assign", syncGroup(g, member, 1))
	r.ask("valid", &kmsg.HeartbeatRequest{Group: g, MemberID: member, Generation: 1})
	r.ask("wrong generation", &kmsg.HeartbeatRequest{Group: g, MemberID: member, Generation: 7})
	r.ask("unknown member", &kmsg.HeartbeatRequest{Group: g, MemberID: unknownMember, Generation: 1})
	r.ask("unknown group", &kmsg.HeartbeatRequest{Group: "missing", MemberID: unknownMember})
	r.ask("empty group", &kmsg.HeartbeatRequest{MemberID: unknownMember})
}

func leaveGroup(group, member string) *kmsg.LeaveGroupRequest {
	return &kmsg.LeaveGroupRequest{
		Group: group, MemberID: member, Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}},
	}
}

func leaveGroupCases(r *run) {
	g, member := stableGroup(r, "g")
	r.ask("unknown member", leaveGroup(g, unknownMember))
	r.ask("unknown group", leaveGroup("missing", unknownMember))
	r.ask("empty group", leaveGroup("", unknownMember))
	r.ask("valid", leaveGroup(g, member))
	r.ask("again", leaveGroup(g, member))
	r.ask("after leaving", &kmsg.DescribeGroupsRequest{Groups: []string{g}})
}

func commit(group, topic string, partition int32, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Group: group, Generation: -1, RetentionTimeMillis: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, TopicID: topicID(topic),
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Partition: partition, Offset: offset, LeaderEpoch: 0, Metadata: new("note")},
			}}}}
}

// fetchOffsets asks for partitions of a topic, or for everything if topic is "".
func fetchOffsets(group, topic string, partitions ...int32) *kmsg.OffsetFetchRequest {
	req := &kmsg.OffsetFetchRequest{Group: group, Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	if topic != "" {
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: partitions}}
		req.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{
			{Topic: topic, TopicID: topicID(topic), Partitions: partitions},
		}
	}
	return req
}

func offsetCommitCases(r *run) {
	t, simple := r.topic("t", 2), r.prefix+"simple"
	r.ask("no membership", commit(simple, t, 0, 5))
	r.ask("unknown partition", commit(simple, t, 5, 5))
	r.ask("unknown topic", commit(simple, "missing", 0, 5))
	req := commit(simple, t, 1, 6)
	req.Topics[0].Partitions[0].Metadata = nil
	r.ask("null metadata", req)
	req.Topics[0].Partitions[0].Metadata = new(strings.Repeat("x", 4097))
	r.ask("large metadata", req)
	r.ask("committed", fetchOffsets(simple, t, 0, 1))
	g, member := stableGroup(r, "g")
	as := func(name, group, member string, generation int32) {
		req := commit(group, t, 0, 7)
		req.MemberID, req.Generation = member, generation
		r.ask(name, req)
	}
	as("member", g, member, 1)
	as("wrong generation", g, member, 7)
	as("unknown member", g, unknownMember, 1)
	as("no membership in an active group", g, "", -1)
	as("unknown group", "missing", unknownMember, 1)
}

func offsetFetchCases(r *run) {
	t, g := r.topic("t", 2), r.prefix+"g"
	r.ask("setup", commit(g, t, 0, 5))
	r.ask("some", fetchOffsets(g, t, 0, 1, 5))
	r.ask("unknown group", fetchOffsets("missing", t, 0))
	r.ask("unknown topic", fetchOffsets(g, "missing", 0))
	if r.version >= 2 {
		r.ask("all", fetchOffsets(g, ""))
		r.ask("all of an unknown group", fetchOffsets("missing", ""))
	}
}

func describeGroupsCases(r *run) {
	stable, _ := stableGroup(r, "stable")
	joined, _ := join(r, "joined")
	r.ask("setup", commit(r.prefix+"simple", barrierTopic, 0, 5))
	for _, operations := range []bool{false, true} {
		r.ask("known", &kmsg.DescribeGroupsRequest{
			Groups: []string{stable, joined, r.prefix + "simple"}, IncludeAuthorizedOperations: operations,
		})
		r.ask("unknown", &kmsg.DescribeGroupsRequest{Groups: []string{"missing"}, IncludeAuthorizedOperations: operations})
	}
}

func listGroupsCases(r *run) {
	r.ask("all", &kmsg.ListGroupsRequest{})
	r.ask("by state", &kmsg.ListGroupsRequest{StatesFilter: []string{"stable", "Missing"}})
	r.ask("by type", &kmsg.ListGroupsRequest{TypesFilter: []string{"Classic"}})
	r.ask("other type", &kmsg.ListGroupsRequest{TypesFilter: []string{"share"}})
}

func deleteGroupsCases(r *run) {
	active, _ := stableGroup(r, "active")
	simple := r.prefix + "simple"
	r.ask("setup", commit(simple, barrierTopic, 0, 5))
	r.ask("some", &kmsg.DeleteGroupsRequest{Groups: []string{active, simple, "missing"}})
	r.ask("deleted", fetchOffsets(simple, barrierTopic, 0))
	t := r.topic("t", 1)
	r.ask("setup", commit(simple, t, 0, 5))
	r.ask("setup", deleteTopics(t))
	r.ask("its only topic was deleted", &kmsg.DeleteGroupsRequest{Groups: []string{simple}})
}

func offsetDeleteCases(r *run) {
	active, _ := stableGroup(r, "active")
	simple := r.prefix + "simple"
	r.ask("setup", commit(simple, barrierTopic, 0, 5))
	remove := func(name, group, topic string) {
		r.ask(name, &kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}, {Partition: 5}}},
		}})
	}
	remove("subscribed", active, barrierTopic)
	remove("unknown group", "missing", barrierTopic)
	remove("unknown topic", simple, "missing")
	remove("valid", simple, barrierTopic)
	r.ask("deleted", fetchOffsets(simple, barrierTopic, 0))
}

// consumerHeartbeatCases has only rejected requests: when a valid one gets its assignment depends on timing.
func consumerHeartbeatCases(r *run) {
	variant := func(name string, edit func(*kmsg.ConsumerGroupHeartbeatRequest)) {
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "missing", MemberID: unknownMember, RebalanceTimeoutMillis: 60000,
			SubscribedTopicNames: []string{barrierTopic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		edit(req)
		r.ask(name, req)
	}
	variant("empty group", func(req *kmsg.ConsumerGroupHeartbeatRequest) { req.Group = "" })
	variant("unknown group", func(req *kmsg.ConsumerGroupHeartbeatRequest) { req.MemberEpoch = 5 })
	variant("no subscription", func(req *kmsg.ConsumerGroupHeartbeatRequest) { req.SubscribedTopicNames = nil })
	variant("unknown assignor", func(req *kmsg.ConsumerGroupHeartbeatRequest) { req.ServerAssignor = new("missing") })
}

func consumerDescribeCases(r *run) {
	classic, _ := stableGroup(r, "classic")
	r.ask("no consumer groups", &kmsg.ConsumerGroupDescribeRequest{Groups: []string{classic, "missing"}})
}
