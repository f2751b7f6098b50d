package report

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/run"
)

// quickRun returns the evidence of a quick report that exercised every claim.
func quickRun() *Evidence {
	e := passing()
	e.Mutants = nil
	for _, s := range ranSweeps(e) {
		s.Quick = true
		s.Fresh = true
		s.Command = "weir sim report quick --seeds 1..2 --cluster-seeds 1..1"
	}
	for _, r := range []*run.Result{&e.Seeds[0], &e.Seeds[1], &e.ClusterSeeds[0]} {
		r.Counts.Linearized = 100
		r.Crashes = []string{"a call"}
	}
	return e
}

func renderMarkdown(t *testing.T, e *Evidence) string {
	t.Helper()
	var out bytes.Buffer
	require.NoError(t, WriteMarkdown(&out, e))
	return out.String()
}

func TestEveryClaimIsInOneGroup(t *testing.T) {
	var all, grouped []string
	for _, c := range claims {
		all = append(all, c.ID)
	}
	for _, g := range claimGroups {
		grouped = append(grouped, g.claims...)
	}
	require.ElementsMatch(t, all, grouped)
}

var quickCases = []struct {
	name       string
	change     func(*Evidence)
	verdict    string
	claim, row string // a claim, and how its row begins
	says       string // in both forms
}{
	{"complete", func(*Evidence) {}, "PASS: 47 of 47 claims held", "moves", "pass",
		"214 appends, reads and offset commits in 2 passing seeds (crashes: 2, spot releases: 4, reassignments: 2)"},
	{"a feature is missed", func(e *Evidence) {
		delete(e.Seeds[0].Work, msgcheck.WorkMQTTDelivered) // the seeds share the map
		e.Sweep.Idle = []string{"MQTT deliveries"}
	}, "PASS: 46 of 47 claims held", "mqtt", "not exercised", "7 of 8 pass, 1 not exercised"},
	{"no reassignment", func(e *Evidence) { e.ClusterSeeds[0].Cluster.Moves = 0 },
		"INCOMPLETE: Too few seeds, or none, exercised 1 of the 47", "moves", "not exercised", "reassignments: 0"},
	{"claims of two groups are missed", func(e *Evidence) {
		e.ClusterSeeds[0].Cluster.Moves = 0
		withoutCorruption(e)
	}, "INCOMPLETE: Too few seeds, or none, exercised 2 of the 47 claims, including 1 of the 10 of linearizability. " +
		"A longer --for", "corruption", "not exercised", "2 of the 47 claims"},
	{"no fault", withoutCorruption,
		"PASS: 46 of 47", "corruption", "not exercised", "exercised the other 1"},
	{"failed seed", func(e *Evidence) { e.Clusters.Failed = []run.Brief{{Oracle: "history:NotLinear"}} },
		"FAIL: Failed seeds: 1.", "reads", "fail", "this run, in which 1 of 3 fresh seeds failed."},
	{"canary accepted", func(e *Evidence) { e.Clusters.Canary.Failed = false },
		"FAIL: The cluster sweep did not reject", "spot", "not exercised", "spot releases: 0"},
	{"given seeds", func(e *Evidence) { e.Sweep.Fresh = false },
		"PASS", "moves", "pass", "may have been run before"},
	{"one sweep is of a long run", func(e *Evidence) { e.Sweep.Quick = false },
		"INCOMPLETE: No mutants were run.", "moves", "incomplete", "0 of 10 pass, 10 incomplete"},
}

func TestAQuickReportPassesOnlyWhatItExercised(t *testing.T) {
	for _, c := range quickCases {
		t.Run(c.name, func(t *testing.T) {
			e := quickRun()
			c.change(e)
			line, _ := e.Verdict()
			require.True(t, strings.HasPrefix(line, c.verdict), line)
			page := renderPage(t, e)
			require.Regexp(t, "^"+c.row, summaryRow(t, page, c.claim))
			require.Contains(t, page, c.says)
			require.Contains(t, renderMarkdown(t, e), c.says)
		})
	}
}

func TestTheFirstScreenOfEveryForm(t *testing.T) {
	for name, page := range map[string]string{
		"long": renderPage(t, passing()), "quick": renderPage(t, quickRun()), "Markdown": renderMarkdown(t, quickRun()),
	} {
		rest, _, found := strings.Cut(page, "One spot loss")
		require.True(t, found, name)
		for _, want := range []string{
			"The promise", "AckedDurable", "has no rule for", "What has broken it", "What this run checked",
			"standalone 1..2 and cluster 1..1", "Linearizability through crashes, spot releases and reassignments",
			"Transactions", "First-run failure rate", "recorded for version", "Planted bugs found",
			"recorded separately", "Not covered",
		} {
			_, rest, found = strings.Cut(rest, want)
			require.True(t, found, "%s: %q is missing or out of order", name, want)
		}
	}
}

func TestSpotLanes(t *testing.T) {
	require.Equal(t, ""+
		"                      |0 s      |1 s      |2 s      |3 s      |4 s\n"+
		"orders/0    .......2..................................1.................\n"+
		"events                a                             c\n", spotLanes(passing().SpotLoss))
}

func TestTextFromResultsStaysTextInMarkdown(t *testing.T) {
	e := quickRun()
	e.Sweep.Failed = []run.Brief{{Cause: "a|b\n<i>[x](y)"}}
	require.Contains(t, renderMarkdown(t, e), `| a\|b \<i\>\[x\]\(y\) |`)
}

func TestCoreSeedsCountInTheReport(t *testing.T) {
	e := quickRun()
	e.Core = new(*e.Clusters)
	work := check.Work{cluster.WorkPendingKills: 7, cluster.WorkPendingMoves: 30}
	e.CoreSeeds = []run.Result{{Work: work}, {Work: work, Failure: "lost"}}
	text := renderMarkdown(t, e)
	require.Contains(t, text, "1 cluster and 1 core runs")
	require.Contains(t, text, "kills: 7, silent losses: 0, spot notices: 0, pauses: 0, reassignments: 30")

	e.Core.Failed = []run.Brief{{Seed: 2, Oracle: "history:Lost"}}
	_, passed := e.Verdict()
	require.False(t, passed)
}
