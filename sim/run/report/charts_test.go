package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/pagetest"
)

func TestTheRatesOfARunAreDrawnWithItsFaults(t *testing.T) {
	chart := pagetest.Chart(t, string(ratesFigure(&run.Timeline{
		Length: 2, Bin: 1, OK: []int{5, 3}, Failed: []int{0, 1}, Open: []int{0, 0},
		Bands: []run.Band{{Fault: "N3.clog", From: 0.5, To: 1.5}},
		Marks: []run.Mark{{At: 1, Kind: "crash", Text: "n1 dies"}, {At: 2, Kind: "failure", Text: "history:Lost"}},
	})))
	clog := chart.Lane(timeline.Faults, "N3.clog")
	require.Contains(t, clog.About, "a link carries nothing")
	require.Equal(t, 1500*time.Millisecond, clog.Items[0].To)
	require.Equal(t, []timeline.Point{{Value: 5}, {At: time.Second, Value: 3}},
		chart.Lane(timeline.Clients, "succeeded").Level.Points)
	require.Equal(t, []timeline.Style{timeline.Death}, pagetest.Styles(chart.Lane(timeline.Nodes, "crashes")))
	require.Equal(t, []timeline.Step{{At: 2 * time.Second, Text: "history:Lost", IsFailure: true}}, chart.Steps)
}
