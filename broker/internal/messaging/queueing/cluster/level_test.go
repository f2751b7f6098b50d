package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/metadata"
)

func TestEveryFeatureHasALevelAndAnError(t *testing.T) {
	for i, row := range refusals {
		require.GreaterOrEqual(t, row.level, metadata.LevelDelivery, "feature %d", i)
		require.Error(t, row.err, "feature %d", i)
	}
}

// emptyMetadata is that of a cluster which has no feature level yet.
type emptyMetadata struct{ metadata.Service }

func (emptyMetadata) Read(fn func(*metadata.State)) { fn(metadata.NewState()) }

func TestAClientRefusesByTheHighestLevelThatItHasSeen(t *testing.T) {
	c := &Client{Deps: Deps{Member: &session.Member{Meta: emptyMetadata{}}}}
	require.IsType(t, level6{}, c.Behavior())
	require.Equal(t, refusals[Redrives].err, c.Require(Redrives))

	c.reached.Store(int64(metadata.LevelSafeguards))
	require.Equal(t, level8{}, c.Behavior())
	require.NoError(t, c.Require(Redrives))
}
