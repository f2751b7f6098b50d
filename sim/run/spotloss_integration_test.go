//go:build integration

package run

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSomeClusterSeedShowsASpotLoss(t *testing.T) {
	loss, err := FindSpotLoss()
	require.NoError(t, err)
	require.Nil(t, loss.Failed)
	require.True(t, loss.hasInOrder(spotNotice, spotDown), "%v", loss.Events)
	require.True(t, loss.hasInOrder(spotNotice, spotLeader, spotResumed), "%v", loss.Events)
}
