package weirtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/pagetest"
	"github.com/weirmq/weir/weirtest"
)

func TestAFailedApplicationHasAPage(t *testing.T) {
	page, chart := pagetest.Named(t, runFailing(t, "duplicates", "TMPDIR="+t.TempDir()))
	require.Regexp(t, `<h1>The test failed: app_test.go:\d+: `, page)
	require.Regexp(t, `<span>FAULT \d+: `, page)
	require.Regexp(t, `WEIRTEST_SEED=\d+ WEIRTEST_FAULTS=\d+ go test`, page)
	var styles []timeline.Style
	for _, lane := range chart.Lanes {
		styles = append(styles, pagetest.Styles(lane)...)
	}
	require.Subset(t, styles, []timeline.Style{timeline.Fault, timeline.Leader, timeline.Running, timeline.Write})
}

func TestAFailedScenarioHasAPage(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for name, c := range map[string]struct {
		fail     func(testing.TB, *weirtest.Sim)
		headline string
	}{
		"fatal":   {func(t testing.TB, _ *weirtest.Sim) { t.FailNow() }, "An assertion"},
		"error":   {func(t testing.TB, _ *weirtest.Sim) { t.Errorf("wrong") }, "An assertion"},
		"checker": {func(_ testing.TB, s *weirtest.Sim) { s.EmptyBucket() }, "(?i)object|lost"},
	} {
		r := record(func(t testing.TB) {
			weirtest.Simulate(t, weirtest.Scenario{Brokers: 1, Run: func(s *weirtest.Sim) {
				s.Produce(0, 1)
				s.Wait(5 * time.Second)
				c.fail(t, s)
			}})
		})
		page, chart := pagetest.Named(t, r.output.String())
		require.Regexp(t, "<h1>[^<]*(?:"+c.headline+")", page, name)
		require.Subset(t, pagetest.Journey(chart, "c104#1"),
			[]timeline.Style{timeline.Succeeded, timeline.Write, timeline.Ack, timeline.Upload, timeline.Commit}, name)
	}
}
