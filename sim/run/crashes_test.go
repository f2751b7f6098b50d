package run

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/testtier"
	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/workload"
)

// Standalone seed 7 has crashes at I/O calls and inside protocol windows.
func TestASummaryHasOneCountOfCrashes(t *testing.T) {
	for _, world := range testtier.Sample(2, []Func{workload.Run, cluster.Run}) {
		r := Seed(world, SeedOptions{Seed: 7})
		var injected uint64
		for _, f := range r.Fired {
			if strings.HasPrefix(f.Fault, "P1.crash") {
				injected += f.Count
			}
		}
		require.Positive(t, injected)
		var summary strings.Builder
		require.NoError(t, r.Write(&summary))
		require.Contains(t, summary.String(), fmt.Sprintf("\ncrashes: %d\n", injected))
		require.NotContains(t, summary.String(), "P1.crash")
	}
}
