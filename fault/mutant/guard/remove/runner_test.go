package main

import (
	"context"
	"io"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/mutant/guard"
)

const syncGuard = "wal:Log.sync:Sync"

// newExperiment has the checks, and a journal in dir.
func newExperiment(t *testing.T, dir string, checks ...*check) *experiment {
	j, err := openJournal(filepath.Join(dir, "journal"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, j.close()) })
	those := func(keep func(*check) bool) ([]*check, error) {
		return slices.DeleteFunc(slices.Clone(checks), func(c *check) bool { return !keep(c) }), nil
	}
	return &experiment{
		runner:   &runner{journal: j, jobs: 1, budget: time.Minute, running: t.Context(), out: io.Discard},
		coreDirs: []string{"wal"},
		seeds:    func() ([]*check, error) { return those(func(c *check) bool { return c.dir == "" }) },
		tests: func(dirs []string) ([]*check, error) {
			return those(func(c *check) bool { return slices.Contains(dirs, c.dir) })
		},
	}
}

func (e *experiment) runAll(r *guard.Result) error {
	for _, stage := range stages {
		if err := e.runStage(stage, []*guard.Result{r}); err != nil {
			return err
		}
	}
	return nil
}

func TestOnlyRepeatableFailuresCount(t *testing.T) {
	// runs has the result of each process, the baseline first: passed, idle (the guard did not act), failed or killed.
	for _, c := range []struct {
		dir, runs string
		want      guard.Verdict
	}{
		{"", "pf", guard.BySeed},
		{"", "pkpk", guard.BySeed},
		{"", "pkpp", guard.Survived},
		{"wal", "pfpf", guard.OnlyByTest},
		{"broker", "pfpf", guard.OnlyByTest},
		{"wal", "pp", guard.Survived},
		{"wal", "pff", guard.Survived},
		{"wal", "pfpp", guard.Survived},
		{"wal", "i", guard.NeverActs},
		{"wal", "f", guard.NeverActs},
	} {
		dir, runs := t.TempDir(), c.runs
		execute := func(*check, string, time.Duration) (execution, error) {
			require.NotEmpty(t, runs, c.runs)
			result := execution{Failed: runs[0] == 'f' || runs[0] == 'k', Killed: runs[0] == 'k'}
			if runs[0] == 'p' {
				result.Acted = []string{syncGuard}
			}
			runs = runs[1:]
			return result, nil
		}
		for range 2 { // the second run resumes, and starts no process
			e := newExperiment(t, dir, &check{name: "check", dir: c.dir})
			e.execute = execute
			result := &guard.Result{Name: syncGuard}
			require.NoError(t, e.runAll(result))
			assert.Empty(t, runs, c.runs)
			assert.Equal(t, c.want, result.Verdict(), c.runs)
		}
	}
}

func TestChecksRunCheapestFirstWithinTheBudgetOfTheirKind(t *testing.T) {
	cpu := map[string]time.Duration{"a": 50 * time.Second, "b": 40 * time.Second, "c": 30 * time.Second, "d": time.Hour}
	for last, want := range map[string]string{"": "cbd", "a": "acd"} {
		e := newExperiment(t, t.TempDir(), &check{name: "a"}, &check{name: "b"}, &check{name: "c"},
			&check{name: "d", kind: "core"})
		order := ""
		e.execute = func(c *check, removed string, _ time.Duration) (execution, error) {
			if removed != "" {
				order += c.name
			}
			return execution{CPU: cpu[c.name], Acted: []string{syncGuard}}, nil
		}
		result := &guard.Result{Name: syncGuard, Seeds: guard.Outcome{Ran: true, Failed: last}}
		require.NoError(t, e.runAll(result))
		assert.Equal(t, want, order)
		assert.Equal(t, guard.Outcome{Ran: true, Passed: 3}, result.Seeds)
	}
}

func TestAnInterruptedRunRecordsNothingAndANewBinaryRunsAgain(t *testing.T) {
	seed := &check{name: "core seed 1", build: "old"}
	e := newExperiment(t, t.TempDir(), seed)
	running, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	e.running = running
	processes := 0
	e.execute = func(_ *check, removed string, _ time.Duration) (execution, error) {
		processes++
		if processes == 2 {
			interrupt()
		}
		return execution{Failed: processes == 2, Acted: []string{syncGuard}}, nil
	}
	result := &guard.Result{Name: syncGuard}
	require.ErrorIs(t, e.runAll(result), errPaused)
	assert.False(t, result.Seeds.Ran)

	e.running = t.Context()
	require.NoError(t, e.runAll(result))
	assert.Equal(t, guard.Survived, result.Verdict())
	assert.Equal(t, 3, processes, "the baseline is reused")

	seed.build = "new"
	require.NoError(t, e.runAll(result))
	assert.Equal(t, 5, processes)
}
