package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/node"
)

func TestAStreamsGroupIsListedByItsType(t *testing.T) {
	r := groupRig(t, func(*node.Config) {})
	none := []kmsg.TaskIDs{}
	resp := roundTrip[*kmsg.StreamsGroupHeartbeatResponse](r, &kmsg.StreamsGroupHeartbeatRequest{
		Group: "g", MemberID: "m", ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{},
	})
	require.Zero(t, resp.ErrorCode)
	list := &kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"Streams"}}
	listed := roundTrip[*kmsg.ListGroupsResponse](r, list)
	require.Len(t, listed.Groups, 1)
}
