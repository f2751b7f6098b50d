package report

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/fault/mutant"
	"github.com/weirmq/weir/fault/mutant/edits"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/zonalstores"
	"github.com/weirmq/weir/sim/messaging/interop"
	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/workload"
)

// source returns the production code of packages, given relative to the repository root.
func source(t *testing.T, dirs ...string) string {
	t.Helper()
	var all strings.Builder
	for _, dir := range dirs {
		files, err := filepath.Glob(filepath.Join("../../..", dir, "*.go"))
		require.NoError(t, err)
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") {
				text, err := os.ReadFile(file)
				require.NoError(t, err)
				all.Write(text)
			}
		}
	}
	return all.String()
}

func TestClaimsNameExistingCheckersFaultsAndMutants(t *testing.T) {
	simulator := source(t, "sim/workload", "sim/messaging", "sim/cluster", "sim/run")
	history, fsck := source(t, "sim/check", "sim/check/terms", "sim/messaging/msgcheck"), source(t, "broker/fsck")
	declared := func(checker string) bool {
		switch family, kind, _ := strings.Cut(checker, ":"); family {
		case "history":
			return strings.Contains(history, `ViolationKind = "`+kind+`"`)
		case "fsck":
			return strings.Contains(fsck, `Kind = "`+kind+`"`)
		}
		return strings.Contains(simulator, `"`+checker+`"`)
	}
	require.False(t, declared("history:Missing") || declared("fsck:nothing") || declared("online:Nothing"))
	for _, c := range claims {
		require.NotEmpty(t, c.Checkers, c.ID)
		require.NotEmpty(t, c.mutants, c.ID)
		for _, checker := range c.Checkers {
			require.True(t, declared(checker), "claim %s: no checker is named %s", c.ID, checker)
		}
		for _, id := range c.mutants {
			require.True(t, slices.ContainsFunc(edits.Simulated(), func(b mutant.Bug) bool { return b.ID == id }),
				"claim %s: weir sim mutants does not run %s", c.ID, id)
		}
		for _, class := range c.faults {
			for _, prefix := range class.prefixes {
				matches := func(k fault.Kind) bool { return strings.HasPrefix(k.String(), prefix) }
				counted := slices.Contains(nodeFaults(&run.Result{}), run.Fired{Fault: prefix})
				require.True(t, counted || slices.ContainsFunc(fault.Kinds(), matches), prefix)
			}
		}
	}
}

// passing returns the least evidence that supports every claim.
func passing() *Evidence {
	seed := run.Result{
		Audits: 4, Counts: check.Counts{Recovered: 1200, Sequences: 5, Fetches: 6, OffsetsChecked: 7,
			TxnsCommitted: 8, TxnsAborted: 9, CommittedReads: 10},
		Fired: []run.Fired{
			{Fault: "P1.crash", Count: 3}, {Fault: "D7.sync-error", Count: 2}, {Fault: "N1.drop", Count: 10},
			{Fault: "O1.throttle", Count: 20}, {Fault: "P7.buggify", Count: 1000}, {Fault: "D9.slow"},
		},
	}
	work := append(workload.RequiredWork(true), workload.WorkEmptyStarts, workload.WorkObjectsPutBack, interop.WorkTenants,
		zonalstores.WorkCommits, workload.WorkStateAnswers, workload.WorkCalmPeriods, workload.WorkServedAfterLoss,
		workload.WorkLoanAudits)
	for _, name := range work {
		seed.Work.Add(name, 1)
	}
	inCluster, corrupted := seed, seed
	inCluster.Cluster = &workload.ClusterCounts{Takeovers: 1, Moves: 2, Notices: 3, RaftPromises: 4}
	inCluster.Cluster.Elastic = workload.ElasticCounts{Terminated: 2, Reclaimed: 1, FailedCalls: 4}
	corrupted.Beyond, corrupted.Fired = true, []run.Fired{{Fault: "D4.bit-rot", Count: 9}, {Fault: "P1.crash", Count: 1}}
	e := &Evidence{
		Sweep:        &run.SweepFile{Seeds: "1..2", Count: 2, Passed: 2, Canary: &run.Canary{Failed: true}},
		Clusters:     &run.SweepFile{Seeds: "1..1", Count: 1, Passed: 1, Canary: &run.Canary{Failed: true}},
		Seeds:        slices.Repeat([]run.Result{seed, corrupted}, seedsLeast),
		ClusterSeeds: slices.Repeat([]run.Result{inCluster}, seedsLeast),
		Mutants:      &run.MutantsFile{Found: len(claimMutants())},
		SpotLoss: &run.SpotLoss{
			Seed: 7, Node: "n2", Replay: "weir sim run --cluster --seed 7", From: -1, To: 5,
			Events: []run.Mark{{Text: "notice"}, {At: 0.01, Text: "drain"}, {At: 3, Text: "fenced"}},
			Partitions: []run.SpotPartition{{Name: "orders/0", Gap: 3.5, Acks: []float64{-0.25, 3.25},
				Leaders: []run.LeaderSpan{{Node: "n2", From: -1, To: 0.5}, {Node: "n1", From: 3, To: 5}}}},
		},
	}
	for _, id := range claimMutants() {
		e.Mutants.Mutants = append(e.Mutants.Mutants, run.MutantRow{
			Mutant: id, Found: true, Starts: []run.Find{{Found: true, Seed: 5, Oracle: "liveness:Rest"}},
		})
	}
	return e
}

func renderPage(t *testing.T, e *Evidence) string {
	t.Helper()
	var out bytes.Buffer
	require.NoError(t, Write(&out, e))
	return out.String()
}

// summaryRow returns the text of a claim's row in the first table.
func summaryRow(t *testing.T, page, id string) string {
	t.Helper()
	row := regexp.MustCompile(`(?s)<td><a href="#` + id + `">.*?</tr>`).FindString(page)
	require.NotEmpty(t, row, id)
	return strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(row, " ")), " ")
}

func TestCellsAreCountedFromTheSeeds(t *testing.T) {
	page := renderPage(t, passing())
	for id, want := range map[string]string{
		"durable":    "24,000 records 100 in 20 seeds crashes, disk ack-before-sync by liveness:Rest",
		"corruption": "10 corrupted runs 90 in 10 seeds corruption",
		"spot":       "40 terminations 70 in 10 seeds notices, reclaims, crashes notice-ignored",
		"scale-in":   "20 scale-ins 80 in 10 seeds fleet API, reclaims, crashes",
	} {
		require.Contains(t, summaryRow(t, page, id), want)
	}
	require.Contains(t, page, "WEIR_MUTANT=notice-ignored bin/weir-mutants sim worlds kafka/volume/notice-leader --seed 5")
	require.Contains(t, page, "WEIR_MUTANT=producers-stay bin/weir-mutants sim run --cluster --seed 5")
	require.Contains(t, page, "WEIR_MUTANT=ack-before-sync bin/weir-mutants sim run --seed 5")
}

func mutantRow(e *Evidence, id mutant.ID) *run.MutantRow {
	return &e.Mutants.Mutants[slices.Index(claimMutants(), string(id))]
}

func withoutCorruption(e *Evidence) {
	for i := 1; i < len(e.Seeds); i += 2 {
		e.Seeds[i].Fired = e.Seeds[i].Fired[1:]
	}
}

var verdictCases = []struct {
	name       string
	change     func(*Evidence)
	verdict    string
	claim, row string // a claim, and a pattern for its row
}{
	{"complete", func(*Evidence) {}, "PASS: 47 of 47 claims held under faults in 2 standalone and 1 cluster runs",
		"moves", "^pass"},
	{"few seeds", func(e *Evidence) { e.Seeds[1].Fired = nil }, "PASS: 45 of 47", "corruption", "^too few seeds"},
	{"few seeds of the first group", func(e *Evidence) { e.ClusterSeeds = e.ClusterSeeds[1:] },
		"INCOMPLETE", "moves", "^too few seeds .* in 9 seeds"},
	{"failed seed", func(e *Evidence) { e.Sweep.Failed = []run.Brief{{Oracle: "history:Duplicated"}} },
		"FAIL: Failed seeds: 1.", "idempotent", "^fail .* history:Duplicated violated in 1 seed"},
	{"failed standalone seed", func(e *Evidence) { e.Sweep.Failed = []run.Brief{{Oracle: "history:Lost"}} },
		"FAIL: Failed seeds: 1.", "moves", "^pass"},
	{"failure outside every claim", func(e *Evidence) { e.Clusters.Failed = []run.Brief{{Oracle: "panic"}} },
		"FAIL: Failed seeds: 1.", "durable", "^pass"},
	{"failed spot loss", func(e *Evidence) { e.SpotLoss.Failed = &run.Brief{Oracle: "liveness:Rest"} },
		"FAIL: Failed seeds: 1.", "failover", "^fail"},
	{"surviving mutant", func(e *Evidence) { mutantRow(e, "sync-error-ignored").Found = false },
		"FAIL: Surviving mutants: 1.", "durable", "^fail .* sync-error-ignored survived"},
	{"survivor outside every claim",
		func(e *Evidence) { e.Mutants.Mutants = append(e.Mutants.Mutants, run.MutantRow{Mutant: "map-range"}) },
		"FAIL: Surviving mutants: 1.", "durable", "^pass"},
	{"canary accepted", func(e *Evidence) { e.Clusters.Canary.Failed = false },
		"FAIL: The cluster sweep did not reject its canary", "moves", "^incomplete .* nothing checked"},
	{"idle sweep", func(e *Evidence) { e.Clusters.Idle = []string{"drains"} }, "FAIL: Unmet coverage", "moves", "^pass"},
	{"fuzz finding", func(e *Evidence) { e.Fuzz = []Fuzz{{}} }, "FAIL: Fuzz targets with a finding: 1.", "moves", "^pass"},
	{"contradicted model", func(e *Evidence) { e.Models = &run.ModelsFile{Wrong: 2} },
		"FAIL: Contradicted model claims: 2.", "moves", "^pass"},
	{"no move", func(e *Evidence) { e.ClusterSeeds[0].Cluster.Moves = 0 },
		"INCOMPLETE: Claims that lack evidence: 1 of 47.", "moves", "^incomplete .* nothing checked no evidence"},
	{"no fault", withoutCorruption,
		"INCOMPLETE", "corruption", "^incomplete .* 10 corrupted runs no evidence"},
	{"no mutants", func(e *Evidence) { e.Mutants = nil }, "INCOMPLETE: No mutants", "reads", "^incomplete .* none run"},
	{"interrupted", func(e *Evidence) { e.Sweep.Seeds = "1..1002" },
		"INCOMPLETE: The standalone sweep was interrupted: 1,000 of the seeds 1..1002", "durable", "^pass"},
	{"nothing", func(e *Evidence) { *e = Evidence{} },
		"INCOMPLETE: No standalone sweep was run. No cluster sweep was run.", "durable", "^incomplete"},
}

func TestVerdictFollowsTheEvidence(t *testing.T) {
	for _, c := range verdictCases {
		t.Run(c.name, func(t *testing.T) {
			e := passing()
			c.change(e)
			line, passed := e.Verdict()
			require.True(t, strings.HasPrefix(line, c.verdict), line)
			word, _, _ := strings.Cut(line, ":")
			require.Equal(t, word == "PASS", passed)
			page := renderPage(t, e)
			require.Contains(t, page, "<b>"+word+"</b>")
			require.Regexp(t, c.row, summaryRow(t, page, c.claim))
		})
	}
}

func TestEveryLinkResolvesAndNoSectionIsEmpty(t *testing.T) {
	full, err := Load("testdata/evidence", "testdata/docs")
	require.NoError(t, err)
	pages := map[string]string{"full": renderPage(t, full)}
	for _, c := range verdictCases {
		e := passing()
		c.change(e)
		pages[c.name] = renderPage(t, e)
	}
	for name, page := range pages {
		links := regexp.MustCompile(`<a href="([^"]*)"`).FindAllStringSubmatch(page, -1)
		require.GreaterOrEqual(t, len(links), 4*len(claims), name)
		for _, link := range links {
			require.Equal(t, 1, strings.Count(page, ` id="`+strings.TrimPrefix(link[1], "#")+`"`), "%s: %s", name, link[1])
		}
		require.NotRegexp(t, `</h2>\s*</section>|</summary>\s*</details>|<dd[^>]*>\s*</dd>`, page, name)
	}
}

func TestSpotLossIsDrawnWithItsReplayCommand(t *testing.T) {
	e := passing()
	page := renderPage(t, e)
	require.Contains(t, page, "<code>weir sim run --cluster --seed 7</code>")
	require.Contains(t, page, "The slowest handover leaves 3.50 s")
	require.Contains(t, page, string(spotLossFigure(e.SpotLoss)))
	chart := spotLossChart(e.SpotLoss)
	styles := map[timeline.Style]int{}
	for _, item := range chart.Items {
		styles[item.Style]++
		require.Equal(t, item.Style == timeline.Ack, item.To == item.From, item.Text)
	}
	require.Equal(t, map[timeline.Style]int{timeline.Ack: 2, timeline.Leader: 2, timeline.Leaderless: 1}, styles)
	require.Len(t, chart.Steps, 3)
}

func TestTextFromResultsIsEscaped(t *testing.T) {
	const hostile = `"><script>alert(1)</script>`
	e := passing()
	e.Sweep.Command = hostile
	e.Sweep.Failed = []run.Brief{{Oracle: "liveness:" + hostile, Cause: hostile, Replay: hostile}}
	e.Seeds[0].Fired = append(e.Seeds[0].Fired, run.Fired{Fault: "N" + hostile, Count: 1})
	e.What = map[string]string{"N" + hostile: hostile}
	row := mutantRow(e, "ack-before-sync")
	row.What, row.Starts[0].Oracle, row.Starts[0].Cause = hostile, hostile, hostile
	loss, p := e.SpotLoss, &e.SpotLoss.Partitions[0]
	loss.Node, loss.Replay, loss.Events[0].Text, p.Name, p.Leaders[0].Node = hostile, hostile, hostile, hostile, hostile
	page := renderPage(t, e)
	require.NotContains(t, strings.Replace(page, timeline.Assets(), "", 1), "<script")
	require.Contains(t, page, "&lt;script&gt;alert")
}

// At 200 words a minute, what is not collapsed takes under a quarter of an hour.
func TestReportIsShort(t *testing.T) {
	e, err := Load("testdata/evidence", "../../../docs")
	require.NoError(t, err)
	small := passing()
	e.Seeds, e.ClusterSeeds, e.SpotLoss, e.Mutants = small.Seeds, small.ClusterSeeds, small.SpotLoss, small.Mutants
	page := regexp.MustCompile(`(?s)<dl id=.*?</dl>`).ReplaceAllString(renderPage(t, e), " ") // has nested details
	hidden := regexp.MustCompile(`(?s)<style>.*?</style>|<script.*?</script>|</summary>.*?</details>|<[^>]*>`)
	require.Less(t, len(strings.Fields(hidden.ReplaceAllString(page, " "))), 2600)
}

func TestLoadReadsTheSeedsOfBothSweeps(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, run.WriteJSON(dir, run.SpotLossJSON, passing().SpotLoss))
	require.NoError(t, os.Mkdir(filepath.Join(dir, run.ClustersDir), 0o755))
	for file, text := range map[string]string{
		run.SeedsJSON: `{"seed":1}` + "\n" + `{"seed":2}` + "\n", filepath.Join(run.ClustersDir, run.SeedsJSON): `{"seed":3}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644))
	}
	e, err := Load(dir, dir)
	require.NoError(t, err)
	require.Equal(t, []run.Result{{Seed: 1}, {Seed: 2}}, e.Seeds)
	require.Equal(t, []run.Result{{Seed: 3}}, e.ClusterSeeds)
	require.Equal(t, passing().SpotLoss, e.SpotLoss)
}

// claimMutants returns the IDs of the mutants that the table of claims refers to.
func claimMutants() []string {
	var ids []string
	for _, c := range claims {
		for _, id := range c.mutants {
			ids = append(ids, string(id))
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
