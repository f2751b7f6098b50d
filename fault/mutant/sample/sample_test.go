package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/mutant/schema"
)

func TestEachMutantChangesOnlyItsOwnSite(t *testing.T) {
	const program, original = "./fault/mutant/sample/testdata/program", "0 2 true false true true ab"
	t.Chdir("../../..")
	sites, err := sitesIn([]string{program})
	require.NoError(t, err)
	e := &experiment{dir: t.TempDir()}
	for i, s := range sites {
		e.Mutants = append(e.Mutants, &mutant{site: s, Number: i + 1})
	}
	require.NoError(t, writeOverlay(e))
	_, err = output("go", "build", "-overlay", e.path("overlay.json"), "-o", e.path("program"), program)
	require.NoError(t, err)
	unmutated, err := e.runProcess(&check{Command: []string{e.path("program")}}, 0)
	require.NoError(t, err)
	require.False(t, unmutated.Failed)

	got := map[string]string{}
	for _, m := range e.Mutants {
		cmd := exec.Command(e.path("program"))
		cmd.Env = append(os.Environ(), fmt.Sprint(schema.EnabledVariable, "=", m.Number))
		out, err := cmd.Output()
		require.NoError(t, err)
		printed := strings.TrimSpace(string(out))
		require.Equal(t, printed != original, m.reachedBy(&check{Baseline: &unmutated.baseline}), m.String())
		got[fmt.Sprintf("%s %.22s", m.Change, m.Source)] = printed
	}
	require.Equal(t, map[string]string{
		"negate one < two && two < one": "1 2 true false true true ab",
		"&& one < two && two < one":     "1 2 true false true true ab",
		"< one < two":                   original,
		"< two < one":                   original,
		"delete n++":                    original,
		"delete fmt.Println(n, two+one": "",
		"+ two+one":                     "0 0 true false true true ab",
		"- two+one-one":                 "0 4 true false true true ab",
		"<= two <= 2":                   "0 2 false false true true ab",
		"> two > 2":                     "0 2 true true true true ab",
		">= two >= 2":                   "0 2 true false false true ab",
		"|| one == 1 || one == 2":       "0 2 true false true false ab",
	}, got)
}

func TestDrawDependsOnTheSeedAndNotOnPositions(t *testing.T) {
	var sites, moved []site
	for i := range 100 {
		sites, moved = append(sites, site{Repeat: i}), append(moved, site{Repeat: 99 - i, Line: i, Start: i})
	}
	sample := draw(sites, 1, 10)
	require.Len(t, sample, 10)
	require.NotEqual(t, sample, draw(sites, 2, 10))
	for i, s := range draw(moved, 1, 10) {
		require.Equal(t, sample[i].Repeat, s.Repeat)
	}
}

func TestRunnerCountsOnlyRepeatableFailuresOfTheMutant(t *testing.T) {
	// runs is the result of each process, the baseline first: pass, unreached, fail or timeout.
	for _, c := range []struct {
		dir, runs, want string
		cpu             time.Duration
	}{
		{dir: "wal", runs: "pfpf", want: packageTest, cpu: time.Hour},
		{dir: "node", runs: "pfpf", want: otherTest},
		{dir: "node", runs: "p", want: survived, cpu: time.Hour},
		{dir: "", runs: "pfpf", want: seedRun},
		{dir: "wal", runs: "ptpt", want: timeout},
		{dir: "wal", runs: "pp", want: survived},
		{dir: "wal", runs: "pff", want: survived},
		{dir: "wal", runs: "pfpp", want: survived},
		{dir: "wal", runs: "u", want: notReached},
		{dir: "wal", runs: "f", want: notReached},
	} {
		e := &experiment{
			dir:     t.TempDir(),
			Mutants: []*mutant{{site: site{File: "wal/log.go"}, Number: 1, Area: "wal"}},
			Checks:  []*check{{Name: "TestLog", Package: c.dir}},
		}
		runs := c.runs
		r := runner{experiment: e, budget: time.Minute, execute: func(*check, int) (execution, error) {
			result := execution{timedOut: runs[0] == 't'}
			result.CPU, result.Failed = c.cpu, runs[0] == 'f' || runs[0] == 't'
			if runs[0] != 'u' {
				result.Reached = []int{1}
			}
			runs = runs[1:]
			return result, nil
		}}
		require.ErrorIs(t, r.run(e.Mutants), errPaused)
		r.pauseAt = time.Now().Add(time.Hour)
		require.NoError(t, r.run(e.Mutants))
		require.Empty(t, runs, c.runs)

		var err error
		r.experiment, err = loadExperiment(e.dir)
		require.NoError(t, err)
		require.NoError(t, r.run(r.Mutants), "a resumed run starts no process again")
		require.Equal(t, c.want, r.Mutants[0].Outcome, c.runs)
		killed := c.want != survived && c.want != notReached
		require.Equal(t, killed, strings.HasSuffix(report(r.Mutants), " 1 of 1 |\n"), c.runs)
	}
}
