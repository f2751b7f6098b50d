package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/metadata"
)

func TestEveryFeatureHasALevelAndEveryRefusedOneAnError(t *testing.T) {
	require.Len(t, features, int(StoredUsers)+1)
	for i, row := range features {
		require.GreaterOrEqual(t, row.level, metadata.LevelDelivery, "feature %d", i)
		require.Equal(t, Feature(i) < refusedFeatures, Feature(i).Refusal() != nil, "feature %d", i)
	}
}
