package weirtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/weirtest"
)

func TestAReplayDoesNotNeedTheFaultsOfOtherSeeds(t *testing.T) {
	for seeds, fails := range map[string]bool{"2": false, "1-2": true} {
		t.Setenv("WEIRTEST_SEED", seeds)
		r := record(func(t testing.TB) {
			weirtest.Simulate(t, weirtest.Scenario{Brokers: 1, Run: func(s *weirtest.Sim) {
				s.Inject("10m store O1.throttle")
			}})
		})
		require.Equal(t, fails, r.failed, r.output.String())
	}
}
