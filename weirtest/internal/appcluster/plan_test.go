package appcluster

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestAPlanHasOnlyTheAllowedKindsInTheOrderOfItsRequests(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		seed := rapid.Uint64().Draw(t, "seed")
		allowed := Kind(rapid.IntRange(1, int(AllKinds)).Draw(t, "allowed"))
		plan := Draw(seed, allowed)
		require.Equal(t, plan, Draw(seed, allowed))
		require.Len(t, plan, PlanLength)
		require.LessOrEqual(t, plan[0].Request, 64, "a short test meets a fault")
		for i, f := range plan {
			require.Equal(t, i+1, f.Number)
			require.NotZero(t, f.Kind&allowed)
			require.True(t, i == 0 || plan[i-1].Request < f.Request)
		}
	})
	require.Empty(t, Draw(1, 0))
}
