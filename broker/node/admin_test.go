package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/controller/metadata"
)

// adminCall sends one request, at its newest version, to a node.
func adminCall[R kmsg.Response](c *crowd, p *peer, req kmsg.Request) (resp R) {
	c.t.Helper()
	req.SetVersion(req.MaxVersion())
	require.NoError(c.t, c.client(p, func(k *client) error {
		got, err := k.do(req)
		resp, _ = got.(R)
		return err
	}))
	return resp
}

func createAssigned(c *crowd, name string, replicas ...[]int32) int16 {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, list := range replicas {
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: list})
	}
	req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{t}}
	return adminCall[*kmsg.CreateTopicsResponse](c, c.list[0], req).Topics[0].ErrorCode
}

// pinnedLeaders returns the leader of each partition of a topic, or -1 where it is not pinned to its leader.
func pinnedLeaders(p *peer, topic string) (leaders []int32) {
	p.node.Metadata().Read(func(s *metadata.State) {
		t, _ := s.TopicByName(topic)
		for _, stream := range t.Streams {
			v, _ := s.PartitionOf(stream)
			if pin, pinned := s.Pin(stream); !pinned || !v.Owned || pin != v.Owner {
				v.Owner = -1
			}
			leaders = append(leaders, v.Owner)
		}
	})
	return leaders
}

func fenceByKill(c *crowd, p *peer) {
	c.kill(p)
	c.until(time.Minute, "the broker is fenced", func() (fenced bool) {
		c.list[0].node.Metadata().Read(func(s *metadata.State) {
			b, _ := s.Broker(p.id)
			fenced = !b.Live
		})
		return fenced
	})
}

func TestTheFirstAvailableAssignedReplicaLeadsAndIsPinned(t *testing.T) {
	c := newCrowd(t, 1, 3)
	c.form()
	first := c.list[0]
	require.Zero(t, createAssigned(c, "placed", []int32{3, 1}, []int32{2, 3}, []int32{3, 2}))
	grown := adminCall[*kmsg.CreatePartitionsResponse](c, first, &kmsg.CreatePartitionsRequest{
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "placed", Count: 4,
			Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{1, 2}}},
		}},
	})
	require.Zero(t, grown.Topics[0].ErrorCode)
	require.Equal(t, []int32{3, 2, 3, 1}, pinnedLeaders(first, "placed"))

	for _, allowChange := range []bool{false, true} {
		moved := adminCall[*kmsg.AlterPartitionAssignmentsResponse](c, first, &kmsg.AlterPartitionAssignmentsRequest{
			AllowReplicationFactorChange: allowChange,
			Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "placed",
				Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{2, 3, 1}}},
			}},
		})
		require.Equal(t, map[bool]int16{false: 38, true: 0}[allowChange], moved.Topics[0].Partitions[0].ErrorCode)
	}
	c.until(time.Minute, "the partition has moved", func() bool { return pinnedLeaders(first, "placed")[0] == 2 })

	fenceByKill(c, c.list[2])
	require.Zero(t, createAssigned(c, "degraded", []int32{3, 2}))
	require.Equal(t, []int32{2}, pinnedLeaders(first, "degraded"))
	for _, invalid := range [][][]int32{{{3}}, {{1, 9}}, {{1, 1}}, {{}}, {{1}, {1, 2}}} {
		require.EqualValues(t, 39, createAssigned(c, "invalid", invalid...), "%v", invalid)
		require.Empty(t, pinnedLeaders(first, "invalid"))
	}
}

func TestCollidingNamesAreInvalidOnEveryBroker(t *testing.T) {
	c := newCrowd(t, 1, 3)
	c.form()
	for i, want := range []struct {
		name string
		code int16
	}{{"a.b", 0}, {"a_b", 17}, {"a.b", 36}, {"a_b", 17}} {
		resp := adminCall[*kmsg.CreateTopicsResponse](c, c.list[i%3], createRequest(want.name, 1))
		require.Equal(t, want.code, resp.Topics[0].ErrorCode, want.name)
	}
}

func TestAdminAPIsDescribeAClusterThatLosesNodes(t *testing.T) {
	c := newCrowd(t, 1, 3)
	c.form()
	first := c.list[0]
	fenceByKill(c, c.list[2])
	quorum := c.describeQuorum(first).Topics[0].Partitions[0]
	require.True(t, c.list[quorum.LeaderID-1].node.Controller().Status().Leads)
	require.Len(t, quorum.CurrentVoters, 3)
	for _, v := range quorum.CurrentVoters {
		require.Equal(t, v.ReplicaID == 3, v.LogEndOffset == -1, "%+v", v)
		require.LessOrEqual(t, v.LogEndOffset, quorum.HighWatermark)
	}

	req := kmsg.NewPtrDescribeClusterRequest()
	require.Len(t, adminCall[*kmsg.DescribeClusterResponse](c, first, req).Brokers, 2)
	req.IncludeFencedBrokers = true
	fenced := map[int32]bool{}
	for _, b := range adminCall[*kmsg.DescribeClusterResponse](c, first, req).Brokers {
		fenced[b.NodeID] = b.IsFenced
	}
	require.Equal(t, map[int32]bool{1: false, 2: false, 3: true}, fenced)
	c.pass(5 * time.Second) // for the recovery of broker 3's WAL
	for id, code := range map[int32]int16{1: 42, 3: 0, 9: 102} {
		resp := adminCall[*kmsg.UnregisterBrokerResponse](c, first, &kmsg.UnregisterBrokerRequest{BrokerID: id})
		require.Equal(t, code, resp.ErrorCode, "broker %d", id)
	}
}

func TestDescribeQuorumTimesOutWithoutAQuorum(t *testing.T) {
	c := deviceCrowd(t, 4, nil)
	c.killProcess(c.list[1])
	c.killProcess(c.list[2])
	require.EqualValues(t, 7, c.describeQuorum(c.list[0]).ErrorCode)
}

func (c *crowd) describeQuorum(at *peer) *kmsg.DescribeQuorumResponse {
	return adminCall[*kmsg.DescribeQuorumResponse](c, at, &kmsg.DescribeQuorumRequest{
		Topics: []kmsg.DescribeQuorumRequestTopic{
			{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
		},
	})
}
