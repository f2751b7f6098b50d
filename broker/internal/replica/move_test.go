package replica

import (
	"testing"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func onMachine(t *testing.T, test func(h host.Host)) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		test(h)
		return nil
	}))
}

// The mover may be ahead of the published topics. If it sealed the replica of an earlier leader epoch, it would close
// the current range at that replica's end.
func TestAMoveSealsOnlyTheReplicaOfItsLeaderEpoch(t *testing.T) {
	onMachine(t, func(h host.Host) {
		topic := &Topic{ID: uuid.UUID{1}, Partitions: []Assignment{
			{LeaderEpoch: 3, Replica: &Replica{Epoch: 3}}, {LeaderEpoch: 3, Broken: true},
		}}
		mv := &mover{topics: &Topics{}}
		mv.topics.mu.Init(h)
		mv.topics.index.init()
		mv.topics.index.byID[topic.ID] = topic
		for n := range int32(len(topic.Partitions)) {
			assert.NotNil(t, mv.findPartition(metadata.Move{Topic: topic.ID, Partition: n, LeaderEpoch: 3}))
			assert.Nil(t, mv.findPartition(metadata.Move{Topic: topic.ID, Partition: n, LeaderEpoch: 4}))
		}
	})
}

func TestADormantPartitionAnswersOnlyAsTheLeader(t *testing.T) {
	for _, c := range []struct {
		leaderEpoch  int32
		closed, want error
	}{
		{leaderEpoch: -1},
		{leaderEpoch: 3},
		{leaderEpoch: 2, want: partition.ErrFencedLeaderEpoch},
		{leaderEpoch: 4, want: partition.ErrUnknownLeaderEpoch},
		{leaderEpoch: 3, closed: ErrNotLeader, want: ErrNotLeader},
	} {
		onMachine(t, func(h host.Host) {
			p := &Partition{Replica: &Replica{Epoch: 3}, closed: c.closed}
			p.mu.Init(h)
			q := OffsetQuery{LeaderEpoch: c.leaderEpoch, Target: Latest}
			assert.True(t, p.findUnopened(&q))
			assert.ErrorIs(t, q.Err, c.want, "%+v", c)
		})
	}
}
