package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirmq/weir/fault/mutant/guard"
)

const baselineCPULimit = 5 * time.Minute

var errPaused = errors.New("paused: run again to resume")

// runner decides which checks run without which guards.
type runner struct {
	journal *journal
	jobs    int
	budget  time.Duration   // of CPU time, for each guard and kind of check
	running context.Context // no process starts once it has ended
	out     io.Writer
	execute func(c *check, removed string, cpuLimit time.Duration) (execution, error)
}

// baseline is a check that has passed with all guards.
type baseline struct {
	*check
	execution
}

// run returns the result of a process, from the journal if possible.
func (r *runner) run(c *check, a attempt, cpuLimit time.Duration) (execution, error) {
	a.Check = c.name
	a.Build = c.build
	if result, found := r.journal.lookUp(a); found {
		return result, nil
	}
	if r.running.Err() != nil {
		return execution{}, errPaused
	}
	result, err := r.execute(c, a.Removed, cpuLimit)
	if err != nil {
		return result, err
	}
	// An interrupt from the terminal reaches the process too, and its failure would pass for a result.
	if result.Failed && errors.Is(r.running.Err(), context.Canceled) {
		return result, errPaused
	}
	return result, r.journal.record(a, result)
}

// each calls do for 0 to n-1, in r.jobs goroutines.
func (r *runner) each(n int, do func(i int) error) error {
	var group errgroup.Group
	group.SetLimit(r.jobs)
	for i := range n {
		group.Go(func() error { return do(i) })
	}
	return group.Wait()
}

// measure runs the checks with all guards, and returns those that pass, cheapest first.
func (r *runner) measure(checks []*check) ([]baseline, error) {
	baselines := make([]baseline, len(checks))
	err := r.each(len(checks), func(i int) error {
		result, err := r.run(checks[i], attempt{}, baselineCPULimit)
		baselines[i] = baseline{checks[i], result}
		return err
	})
	if err != nil {
		return nil, err
	}
	baselines = slices.DeleteFunc(baselines, func(b baseline) bool {
		if b.Failed {
			r.printf("left out, because it fails with all guards: %s\n", b.name)
		}
		return b.Failed
	})
	slices.SortStableFunc(baselines, func(a, b baseline) int { return cmp.Compare(a.CPU, b.CPU) })
	return baselines, nil
}

func (r *runner) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(r.out, format, args...) // the results file has it too
}

// remove runs the checks in which a guard acts without it, until one fails or the budgets are spent. It begins with
// the check that noticed the removal last time.
func (r *runner) remove(name string, baselines []baseline, last string) (guard.Outcome, error) {
	var candidates []baseline
	for _, b := range baselines {
		switch {
		case !slices.Contains(b.Acted, name):
		case b.name == last:
			candidates = slices.Insert(candidates, 0, b)
		default:
			candidates = append(candidates, b)
		}
	}
	outcome := guard.Outcome{Ran: true}
	spent := map[string]time.Duration{}
	for _, b := range candidates {
		if spent[b.kind] >= r.budget {
			continue
		}
		spent[b.kind] += b.CPU
		noticed, err := r.notices(b, name)
		if err != nil {
			return guard.Outcome{}, err
		}
		if noticed {
			return guard.Outcome{Ran: true, Failed: b.name}, nil
		}
		outcome.Passed++
	}
	return outcome, nil
}

// notices reports whether a check fails without a guard. A seed replays exactly, so its verdict counts at once. A test
// may depend on timing, and so may a process that was killed. Those must then pass with the guard, and fail again
// without it.
func (r *runner) notices(b baseline, name string) (bool, error) {
	cpuLimit := 3*b.CPU + 3*time.Second
	result, err := r.run(b.check, attempt{Removed: name}, cpuLimit)
	if err != nil || !result.Failed {
		return false, err
	}
	if b.dir == "" && !result.Killed {
		return true, nil
	}
	for _, removed := range []string{"", name} {
		result, err := r.run(b.check, attempt{Removed: removed, Confirms: name}, cpuLimit)
		if err != nil {
			return false, err
		}
		if result.Failed != (removed != "") {
			r.printf("not counted, because the failure is not repeatable: %s, %s\n", name, b.name)
			return false, nil
		}
	}
	return true, nil
}
