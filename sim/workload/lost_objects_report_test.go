package workload

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
)

func TestOnlyAReplacedCheckpointMayBeLostWithoutAnOutage(t *testing.T) {
	ranges := []metadata.Range{
		{LeaderEpoch: 0, Checkpoint: metadata.ObjectID{Broker: 1, Epoch: 1}, Frontier: 1, End: 2},
		{LeaderEpoch: 1, Checkpoint: metadata.ObjectID{Broker: 1, Epoch: 1, Seq: 1}},
		{LeaderEpoch: 2, Checkpoint: metadata.ObjectID{Broker: 1, Epoch: 1, Seq: 2}},
		{LeaderEpoch: 3},
	}
	for _, c := range []struct {
		name string
		lost metadata.Extent
		want bool
	}{
		{"an older checkpoint", metadata.Extent{LeaderEpoch: 1, Start: 5, End: 5}, true},
		{"the newest checkpoint", metadata.Extent{LeaderEpoch: 2, Start: 9, End: 9}, false},
		{"a checkpoint that an upload needs", metadata.Extent{Start: 1, End: 1}, false},
		{"records", metadata.Extent{LeaderEpoch: 1, Start: 2, End: 5}, false},
	} {
		require.Equal(t, c.want, isReplacedCheckpoint(c.lost, ranges), c.name)
	}
}
