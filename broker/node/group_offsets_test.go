package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/sim"
)

// groupRig is a standalone server with the topic "t" and a coordinator.
func groupRig(t *testing.T, change func(*node.Config)) *rig {
	r := newRig(t, sim.Config{Seed: 1})
	r.change = change
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic("t", -1) })
	r.client(func(c *client) error { return c.coordinator("g") })
	return r
}

// roundTrip sends one request and returns its response.
func roundTrip[R kmsg.Response](r *rig, req kmsg.Request) R {
	r.t.Helper()
	var resp kmsg.Response
	r.client(func(c *client) (err error) {
		resp, err = c.do(req)
		return err
	})
	return resp.(R)
}

func (r *rig) committedOffset(group string) (offset int64) {
	r.client(func(c *client) (err error) {
		offset, err = c.committed(group, "t")
		return err
	})
	return offset
}

func TestCommitRetentionIsHonoured(t *testing.T) {
	r := groupRig(t, func(c *node.Config) { c.Groups.OffsetRetention = 5 * time.Second })
	long := commitRequest("long", "t", 7)
	long.Version, long.RetentionTimeMillis = 3, time.Hour.Milliseconds()
	for _, req := range []kmsg.Request{long, commitRequest("plain", "t", 7)} {
		require.Zero(t, roundTrip[*kmsg.OffsetCommitResponse](r, req).Topics[0].Partitions[0].ErrorCode)
	}
	require.NoError(t, r.stop())
	require.NoError(t, r.boot())
	require.NoError(t, r.w.RunUntil(r.w.Now().Add(20*time.Second)))
	require.EqualValues(t, 7, r.committedOffset("long"))
	require.EqualValues(t, -1, r.committedOffset("plain"))
}

func TestOffsetDelete(t *testing.T) {
	r := groupRig(t, func(c *node.Config) { c.DefaultPartitions = 2 })
	req := &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}, {Partition: 1}, {Partition: 2}},
	}}}
	require.EqualValues(t, 69, roundTrip[*kmsg.OffsetDeleteResponse](r, req).ErrorCode)
	roundTrip[*kmsg.OffsetCommitResponse](r, commitRequest("g", "t", 7))
	require.EqualValues(t, 7, r.committedOffset("g"))
	require.Equal(t, []kmsg.OffsetDeleteResponseTopicPartition{{}, {Partition: 1}, {Partition: 2, ErrorCode: 3}},
		roundTrip[*kmsg.OffsetDeleteResponse](r, req).Topics[0].Partitions)
	require.EqualValues(t, -1, r.committedOffset("g"))
}

func TestDescribeGroupsListsAuthorizedOperationsOnRequest(t *testing.T) {
	r := groupRig(t, nil)
	for asked, want := range map[bool]int32{true: 3400, false: -1 << 31} {
		req := &kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{"g"}, IncludeAuthorizedOperations: asked}
		require.Equal(t, want, roundTrip[*kmsg.DescribeGroupsResponse](r, req).Groups[0].AuthorizedOperations)
	}
}

func TestUnsupportedCoordinatorsAreRefusedWithAFatalCode(t *testing.T) {
	r := groupRig(t, nil)
	for keyType, want := range map[int8]int16{3: 42} {
		req := &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorType: keyType, CoordinatorKeys: []string{"k"}}
		got := roundTrip[*kmsg.FindCoordinatorResponse](r, req).Coordinators[0]
		require.Equal(t, want, got.ErrorCode)
		require.Contains(t, *got.ErrorMessage, "unknown coordinator key type")
	}
}
