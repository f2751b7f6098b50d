package apppage

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupTap returns a function that plays one exchange of a client, and returns the lines that this causes.
func groupTap() func(client string, request kmsg.Request, response kmsg.Response) []string {
	tap := tickingTap()
	return func(client string, request kmsg.Request, response kmsg.Response) (lines []string) {
		tap.OnAssignment = func(client, text string) { lines = append(lines, client+" "+text) }
		response.SetVersion(request.GetVersion())
		conn := tap.Watch(client, "broker1", true, &byteCounter{})
		conn.Request(requestFrame(request))
		conn.Response(responseFrame(response))
		return lines
	}
}

func TestEachLossOfAClassicMemberIsReportedOnce(t *testing.T) {
	play := groupTap()
	sync := func(client string, partitions ...int32) []string {
		topics := []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: partitions}}
		assignment := kmsg.ConsumerMemberAssignment{Topics: topics}
		return play(client, &kmsg.SyncGroupRequest{Version: 5, Group: "g", MemberID: "id of " + client},
			&kmsg.SyncGroupResponse{MemberAssignment: assignment.AppendTo(nil)})
	}
	heartbeat := func(client string, err *kerr.Error) []string {
		return play(client, &kmsg.HeartbeatRequest{Version: 4, Group: "g", MemberID: "id of " + client},
			&kmsg.HeartbeatResponse{ErrorCode: err.Code})
	}
	require.Equal(t, []string{"a is assigned t/0, t/1 and t/2 in the group g"}, sync("a", 0, 1, 2))
	require.Empty(t, heartbeat("a", kerr.RebalanceInProgress))
	require.Equal(t, []string{"a loses t/2 in the group g to b", "b is assigned t/2 in the group g"}, sync("b", 2))
	require.Empty(t, sync("a", 0, 1))
	require.Equal(t, []string{"a loses t/1 in the group g"}, sync("a", 0))
	require.Equal(t, []string{"b loses t/2 in the group g, which answers UNKNOWN_MEMBER_ID"},
		heartbeat("b", kerr.UnknownMemberID))
}

func TestAMemberOfAKIP848GroupIsFollowedByTopicIDs(t *testing.T) {
	play := groupTap()
	topics := []kmsg.MetadataResponseTopic{{Topic: new("t"), TopicID: topicID}}
	require.Empty(t, play("a", &kmsg.MetadataRequest{Version: 12}, &kmsg.MetadataResponse{Topics: topics}))
	heartbeat := func(response kmsg.ConsumerGroupHeartbeatResponse) []string {
		return play("a", &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: "m"}, &response)
	}
	assignment := &kmsg.ConsumerGroupHeartbeatResponseAssignment{
		Topics: []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{{TopicID: topicID, Partitions: []int32{3}}},
	}
	require.Equal(t, []string{"a is assigned t/3 in the group g"},
		heartbeat(kmsg.ConsumerGroupHeartbeatResponse{Assignment: assignment}))
	require.Empty(t, heartbeat(kmsg.ConsumerGroupHeartbeatResponse{}))
	require.Equal(t, []string{"a loses t/3 in the group g, which answers FENCED_MEMBER_EPOCH"},
		heartbeat(kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: kerr.FencedMemberEpoch.Code}))
}
