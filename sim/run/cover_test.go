package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/workload"
)

func TestSeedsAreChosenForWhatIsMissing(t *testing.T) {
	for _, row := range []struct {
		name    string
		missing []string
		want    []uint64
	}{
		{"nothing", nil, nil},
		{"what one seed can do", []string{"rare"}, []uint64{3}},
		{"a rare thing comes before a second try", []string{"a", "b", "rare"}, []uint64{1, 3, 2}},
	} {
		candidates := []candidate{{1, []string{"rare"}}, {2, []string{"rare"}}, {3, []string{"a", "b"}}}
		seeds, rest := chooseSeeds(candidates, row.missing)
		require.Equal(t, row.want, seeds, row.name)
		require.Len(t, rest, 3-len(seeds), row.name)
	}
}

// A name that no sweep requires would steer nothing, as after a requirement was renamed.
func TestWhatASeedRulesOutIsRequired(t *testing.T) {
	required := append((&Summary{}).missed(), (&Summary{Cluster: &workload.ClusterCounts{}}).missed()...)
	require.Subset(t, required, impossibleWith(new(cluster.Plain())))
}

func TestACoveringSweepFailsIfItsSeedsRunOut(t *testing.T) {
	sum := Sweep{Range: Range{1, 5}, Program: testProgram(t, "honest")}.Cover(t.Context(), cluster.Draw)
	require.Equal(t, 5, sum.Passed)
	require.Equal(t, "required coverage was not reached", sum.problem())
}
