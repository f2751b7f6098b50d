//go:build integration

package devrun_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/pagetest"
)

func TestOnlyAFailedCommandGetsAPage(t *testing.T) {
	const script = `for i in 1 2 3; do until echo order-$i | "$0" produce orders; do :; done; done; sleep 2; exit "$1"`
	args := []string{"--seed", "2", "--longest-outage", "300ms", "--", "sh", "-c", script, weir}
	cmd, _ := devRun(t, append(args, "3")...)
	output, _ := cmd.CombinedOutput()
	page, chart := pagetest.Named(t, string(output))
	require.Contains(t, page, "<h1>The test failed: the command has exited with status 3</h1>")
	require.Contains(t, page, "dev run --seed 2")
	require.Subset(t, pagetest.Journey(chart, `"order-2"`), []timeline.Style{timeline.Ack})
	require.Contains(t, pagetest.Styles(chart.Lane(timeline.Partitions, "orders/0")), timeline.Leader)
	var mostPending int64
	for _, lane := range chart.Lanes {
		if lane.Level == nil {
			continue
		}
		for _, point := range lane.Level.Points {
			mostPending = max(mostPending, point.Value)
		}
	}
	require.Positive(t, mostPending)

	cmd, temporary := devRun(t, "--seed", "2", "--", "true")
	require.NoError(t, cmd.Run())
	pages, err := filepath.Glob(filepath.Join(temporary, "*"))
	require.NoError(t, err)
	require.Empty(t, pages)
}
