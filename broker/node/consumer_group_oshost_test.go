package node_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestFranzGoMigratesToTheConsumerProtocolAndBack replaces both members of a group twice, one at a time.
func TestFranzGoMigratesToTheConsumerProtocolAndBack(t *testing.T) {
	cfg := realConfig(1, "", nil)
	cfg.DefaultPartitions, cfg.Groups.ConsumerHeartbeat = 2, 20*time.Millisecond
	seed := kgo.SeedBrokers(startReal(t, t.TempDir(), t.TempDir(), t.TempDir(), cfg).n.Advertised())
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	connect := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, seed, kgo.MetadataMinAge(20*time.Millisecond))...)
		require.NoError(t, err)
		t.Cleanup(cl.Close)
		return cl
	}
	producer := connect(kgo.DefaultProduceTopic(testTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	adm := kadm.NewClient(producer)
	_, err := adm.CreateTopic(ctx, -1, -1, nil, testTopic)
	require.NoError(t, err)

	var members [2]*groupMember
	for round, consumerProtocol := range [][2]bool{{false, false}, {true, false}, {true, true}, {false, true}, {}} {
		for i, m := range members {
			if m != nil && m.consumerProtocol == consumerProtocol[i] {
				continue
			}
			if m != nil {
				m.Close()
			}
			members[i] = newGroupMember(connect, consumerProtocol[i])
		}
		require.EventuallyWithT(t, func(t *assert.CollectT) { requireSettled(ctx, t, adm, members) },
			time.Minute, 10*time.Millisecond)

		require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{Partition: 0}, &kgo.Record{Partition: 1}).FirstErr())
		for _, m := range members {
			var records []*kgo.Record
			for len(records) == 0 { // a poll may return nothing
				fetches := m.PollFetches(ctx)
				require.NoError(t, fetches.Err(), "round %d", round)
				records = fetches.Records()
			}
			require.Len(t, records, 1)
			require.EqualValues(t, round, records[0].Offset)
			require.EqualValues(t, 1<<records[0].Partition, m.owned.Load())
			require.NoError(t, m.CommitUncommittedOffsets(ctx))
		}
	}
}

// requireSettled checks that the group has the right type and that no rebalance is pending: the coordinator and the
// members agree that each owns one partition.
func requireSettled(ctx context.Context, t require.TestingT, adm *kadm.Client, members [2]*groupMember) {
	consumers, err := adm.DescribeConsumerGroups(ctx, "g")
	require.NoError(t, err)
	group, assigned := consumers["g"], map[string]kadm.TopicsSet{}
	require.Equal(t, members[0].consumerProtocol || members[1].consumerProtocol, group.Err == nil)
	for _, m := range group.Members {
		assigned[m.MemberID] = m.Assignment
	}
	if group.Err != nil {
		classic, err := adm.DescribeGroups(ctx, "g")
		require.NoError(t, err)
		group.State = classic["g"].State
		for _, m := range classic["g"].Members {
			alone := kadm.DescribedGroup{Members: []kadm.DescribedGroupMember{m}}
			assigned[m.MemberID] = alone.AssignedPartitions()
		}
	}
	require.Equal(t, "Stable", group.State)
	require.Len(t, assigned, len(members))
	for _, m := range members {
		id, _ := m.GroupMetadata()
		require.Len(t, assigned[id][testTopic], 1)
		for partition := range assigned[id][testTopic] {
			require.EqualValues(t, 1<<partition, m.owned.Load())
		}
	}
}

// groupMember is a client that tracks its partitions.
type groupMember struct {
	*kgo.Client
	consumerProtocol bool
	owned            atomic.Int32 // one bit for each partition
}

func newGroupMember(connect func(...kgo.Opt) *kgo.Client, consumerProtocol bool) *groupMember {
	m := &groupMember{consumerProtocol: consumerProtocol}
	count := func(sign int32) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			for _, p := range partitions[testTopic] {
				m.owned.Add(sign << p)
			}
		}
	}
	opts := []kgo.Opt{
		kgo.ConsumerGroup("g"), kgo.ConsumeTopics(testTopic), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(20 * time.Millisecond), kgo.FetchMaxWait(50 * time.Millisecond),
		kgo.OnPartitionsAssigned(count(1)), kgo.OnPartitionsRevoked(count(-1)), kgo.OnPartitionsLost(count(-1)),
	}
	if consumerProtocol {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	m.Client = connect(opts...)
	return m
}
