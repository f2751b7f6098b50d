package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func joinRequest() *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

func TestInvalidConsumerHeartbeats(t *testing.T) {
	type request = kmsg.ConsumerGroupHeartbeatRequest
	r := groupRig(t, nil)
	for field, spoil := range map[string]func(*request){
		"MemberId":             func(q *request) { q.Version = 1 },
		"GroupId":              func(q *request) { q.Group = " " },
		"InstanceId":           func(q *request) { q.InstanceID = new("") },
		"RackId":               func(q *request) { q.RackID = new("") },
		"RebalanceTimeoutMs":   func(q *request) { q.RebalanceTimeoutMillis = -1 },
		"TopicPartitions":      func(q *request) { q.Topics = nil },
		"SubscribedTopicNames": func(q *request) { q.SubscribedTopicNames = nil },
		"needs an InstanceId":  func(q *request) { q.MemberID, q.MemberEpoch = "a", -2 },
		"MemberEpoch":          func(q *request) { q.MemberID, q.MemberEpoch = "a", -3 },
	} {
		req := joinRequest()
		spoil(req)
		resp := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, req)
		require.EqualValues(t, 42, resp.ErrorCode, field)
		require.Contains(t, *resp.ErrorMessage, field)
	}
}

func TestAdminRequestsTellGroupTypesApart(t *testing.T) {
	r := groupRig(t, nil)
	joined := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, joinRequest())
	require.Equal(t, []int32{0}, joined.Assignment.Topics[0].Partitions)
	roundTrip[*kmsg.OffsetCommitResponse](r, commitRequest("old", "t", 1))

	for filter, want := range map[string]string{"Consumer": "g", "classic": "old"} {
		listed := roundTrip[*kmsg.ListGroupsResponse](r, &kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{filter}})
		require.Len(t, listed.Groups, 1)
		require.Equal(t, want, listed.Groups[0].Group)
	}
	both := []string{"g", "old"}
	classic := roundTrip[*kmsg.DescribeGroupsResponse](r, &kmsg.DescribeGroupsRequest{Version: 6, Groups: both}).Groups
	require.Equal(t, []int16{69, 0}, []int16{classic[0].ErrorCode, classic[1].ErrorCode})
	describe := &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: both}
	groups := roundTrip[*kmsg.ConsumerGroupDescribeResponse](r, describe).Groups
	require.Equal(t, []int16{0, 69}, []int16{groups[0].ErrorCode, groups[1].ErrorCode})
	require.Equal(t, "Stable", groups[0].State)
	require.Equal(t, *joined.MemberID, groups[0].Members[0].MemberID)
	require.Equal(t, "t", groups[0].Members[0].TargetAssignment.TopicPartitions[0].Topic)
}

func TestDescribeShowsAssignmentsBeforeTheFirstHeartbeatAfterARestart(t *testing.T) {
	r := groupRig(t, nil)
	roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, joinRequest())
	r.m.Kill()
	require.NoError(t, r.boot())
	describe := &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{"g"}}
	members := roundTrip[*kmsg.ConsumerGroupDescribeResponse](r, describe).Groups[0].Members
	require.Len(t, members, 1)
	require.Len(t, members[0].Assignment.TopicPartitions, 1)
	require.Equal(t, "t", members[0].Assignment.TopicPartitions[0].Topic)
}
