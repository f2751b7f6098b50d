package report

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/mutant"
	"github.com/weirmq/weir/fault/mutant/edits"
	"github.com/weirmq/weir/sim/run"
)

const someRecorded = `{
"release": "2.0",
"first_runs": [
 {"release": "2.0", "commit": "newest", "standalone": "1..100", "failed": 1, "product_bugs": 1},
 {"release": "2.0", "commit": "new", "cluster": "1..60", "core": "1..40", "failed": 2, "false_alarms": 1},
 {"release": "1.0", "commit": "old", "cluster": "1..10", "failed": 5}],
"planted_bugs": [
 {"blind": true, "by_simulator": 2, "of": 3, "commit": "c", "method": "m"},
 {"what": "Guards", "by_simulator": 5, "by_tests": 3, "of": 20, "commit": "c", "method": "m"},
 {"blind": true, "by_simulator": 9, "of": 10, "commit": "c", "method": "m"},
 {"by_tests": 70, "of": 100, "commit": "c", "method": "m"}],
"real_bugs": [
 {"fix": "f", "seed": 7, "cluster": true, "failed_at": "a"},
 {"fix": "f", "seed": 8},
 {"fix": "f", "plan": "sim/testdata/regressions/ack-before-sync.json", "mutant": "ack-before-sync"}]}`

// TestKeptPlansPass, in a build with mutants, requires that a plan fails with the mutant that its note names.
func TestRealBugsNameKeptPlansThatCatchTheirMutants(t *testing.T) {
	for _, text := range [][]byte{recordedJSON, []byte(someRecorded)} {
		r, err := parseRecorded(text)
		require.NoError(t, err)
		require.NotEmpty(t, r.RealBugs)
		for _, b := range r.RealBugs {
			if b.Plan == "" {
				continue
			}
			_, known := edits.Find(mutant.ID(b.Mutant))
			require.True(t, known, "no mutant is named %s", b.Mutant)
			plan, err := run.LoadPlan(filepath.Join("../../..", b.Plan))
			require.NoError(t, err)
			require.Regexp(t, "^catches "+b.Mutant+" ", plan.Note)
		}
	}
}

func TestRecordedResultsAreSummedAndGiveCommands(t *testing.T) {
	r, err := parseRecorded([]byte(someRecorded))
	require.NoError(t, err)
	require.Contains(t, firstRunLine(&Evidence{}, r), "1.50%.** In the sweeps recorded for version 2.0, "+
		"3 of 200 fresh seeds failed (product bugs: 1, errors of a checker or the simulator: 1, undiagnosed: 1). "+
		"That sample has 100 standalone, 60 cluster and 40 core seeds.")
	for i, want := range []string{
		"git checkout a && go run ./cmd/weir sim run --cluster --seed 7",
		"git checkout f~1 && go run ./cmd/weir sim run --seed 8",
		"WEIR_MUTANT=ack-before-sync bin/weir-mutants sim replay sim/testdata/regressions/ack-before-sync.json",
	} {
		require.Contains(t, r.RealBugs[i].Command(), want)
		require.Contains(t, strings.ToLower(realBugsNote(r)), "*"+r.RealBugs[i].Kind()+"* means")
	}
}

func TestTheHeadlineSumsTheBlindSetsAndKeepsTestsApart(t *testing.T) {
	r, err := parseRecorded([]byte(someRecorded))
	require.NoError(t, err)
	require.Contains(t, plantedLine(r), "found by the simulator: 11 of 13**")
	require.Contains(t, plantedLine(r), "are 2 of 3 and 9 of 10.")
	require.Equal(t, "**Seeds and tests**, recorded separately. "+
		"Guards: the simulator noticed 5 of 20, and ordinary tests 3 more.", seedsAndTestsLine(r))
}

func TestAReleaseWithoutFirstRunsHasNoRate(t *testing.T) {
	r, err := parseRecorded([]byte(someRecorded))
	require.NoError(t, err)
	r.Release = "3.0"
	require.Equal(t, "**First-run failure rate: unknown.** No fresh seeds are recorded for version 3.0.",
		pooledRate(r.Release, r.pooled()))
}

func TestTheRateIncludesAReportsFreshSeedsOnce(t *testing.T) {
	r, err := parseRecorded([]byte(someRecorded))
	require.NoError(t, err)
	e := quickRun() // two standalone seeds and one cluster seed
	e.Core = &run.SweepFile{Quick: true, Fresh: true, Count: 5, Failed: []run.Brief{{Oracle: "history:NotLinear"}}}
	require.Contains(t, firstRunLine(e, r),
		"4 of 208 fresh seeds failed (product bugs: 1, errors of a checker or the simulator: 1, undiagnosed: 2). "+
			"That sample has 102 standalone, 61 cluster and 45 core seeds.")

	e.Sweep.Seeds = "1..100"
	require.Contains(t, firstRunLine(e, r), "3 of 200 fresh seeds failed", "that run is already recorded")
}

func TestASlipInTheRecordedResultsIsNamed(t *testing.T) {
	for _, c := range []struct{ old, slip, says string }{
		{`"failed": 1`, `"faild": 1`, `unknown field "faild"`},
		{`"failed": 1`, `"failed": 0`, "first_runs, row 1"},
		{`"1..10"`, `"10..1"`, "first_runs, row 3"},
		{`"release": "2.0",`, ``, "release must name"},
		{`"by_simulator": 2`, `"by_simulator": 4`, "planted_bugs, row 1"},
		{`"by_simulator": 2`, `"by_tests": 2`, "planted_bugs, row 1"},
		{`"by_tests": 3`, `"by_tests": 16`, "planted_bugs, row 2"},
		{`, "seed": 8`, ``, "real_bugs, row 2"},
		{`, "mutant": "ack-before-sync"`, ``, "real_bugs, row 3"},
	} {
		_, err := parseRecorded([]byte(strings.Replace(someRecorded, c.old, c.slip, 1)))
		require.ErrorContains(t, err, c.says)
	}
}
