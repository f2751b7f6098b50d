package node_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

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
		require.Eventually(t, func() bool { return members[0].owned.Load() == 1 && members[1].owned.Load() == 1 },
			time.Minute, 10*time.Millisecond)
		described, err := adm.DescribeConsumerGroups(ctx, "g")
		require.NoError(t, err)
		require.Equal(t, consumerProtocol[0] || consumerProtocol[1], described["g"].Err == nil)

		require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{Partition: 0}, &kgo.Record{Partition: 1}).FirstErr())
		for _, m := range members {
			fetches := m.PollFetches(ctx)
			require.NoError(t, fetches.Err())
			require.Len(t, fetches.Records(), 1)
			require.EqualValues(t, round, fetches.Records()[0].Offset)
			require.NoError(t, m.CommitUncommittedOffsets(ctx))
		}
	}
}

// groupMember is a client that counts its partitions.
type groupMember struct {
	*kgo.Client
	consumerProtocol bool
	owned            atomic.Int32
}

func newGroupMember(connect func(...kgo.Opt) *kgo.Client, consumerProtocol bool) *groupMember {
	m := &groupMember{consumerProtocol: consumerProtocol}
	count := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			m.owned.Add(int32(sign * len(partitions[testTopic])))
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
