package weirtest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirmq/weir/weirtest/internal/trial"
)

// The environment variables of SimulateApp besides seedVariable.
const (
	faultsVariable = "WEIRTEST_FAULTS" // the numbers of the faults that may happen, "all" or "none"
	callVariable   = "WEIRTEST_CALL"   // selects one of a test's calls of SimulateApp, from 1
	debugVariable  = "WEIRTEST_DEBUG"  // runs one seed in the test's own process, for a debugger
)

const (
	// maxProcesses bounds the memory of a test on a machine with many cores, where go test runs other packages beside it.
	maxProcesses = 4
	// inexactReplays is how often a replay on stock Go tries to meet its failure again.
	inexactReplays = 10
	// seedsWithAFault is how many seeds of a test with ten requests all but certainly have a fault among them.
	seedsWithAFault = 10
	// seedsPerProgress is how many seeds pass between two lines of go test -v.
	seedsPerProgress = 100
	// suggestedSeeds is the length of the range that a pass suggests.
	suggestedSeeds = 1000
)

// appTest is the parent process's side of a SimulateApp call.
type appTest struct {
	t      *testing.T
	app    *App
	call   int
	binary trial.Binary // runs the seeds
}

// runSeeds runs the seeds that the App or the environment selects, and fails the test at the first that fails.
func runSeeds(t *testing.T, app *App, call int) {
	t.Helper()
	a := &appTest{t: t, app: app, call: call}
	first, last, err := parseSeeds(os.Getenv(seedVariable), app.Seeds)
	a.must(err)
	faults, err := parseFaults(os.Getenv(faultsVariable))
	a.must(err)
	selected, err := parseCall(os.Getenv(callVariable))
	a.must(err)
	isReplay := os.Getenv(faultsVariable) != ""
	isDebugged := os.Getenv(debugVariable) != ""
	switch {
	case selected != 0 && selected != call:
		t.Logf("weirtest: %s=%d skips call %d of SimulateApp", callVariable, selected, call)
	case (isReplay || isDebugged) && first != last:
		t.Fatalf("weirtest: %s and %s apply to one seed; set %s too", faultsVariable, debugVariable, seedVariable)
	case isDebugged:
		if app.Exact {
			t.Logf("weirtest: %s runs the seed on this binary's own runtime, and not in exact mode", debugVariable)
		}
		outcome := &trial.Outcome{Spec: a.spec(first, faults)}
		runTrial(t, app, outcome.Spec, trial.NewLocalReporter(outcome))
		a.showReplay(outcome)
	case isReplay:
		a.chooseBinary()
		a.replay(a.spec(first, faults))
	default:
		a.chooseBinary()
		a.sweep(first, last)
		if os.Getenv(seedVariable) == "" {
			a.suggestMore(last)
		}
	}
}

func (a *appTest) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatalf("weirtest: SimulateApp: %v", err)
	}
}

func (a *appTest) spec(seed uint64, faults []int) trial.Spec {
	return trial.Spec{Test: a.t.Name(), Call: a.call, Seed: seed, Faults: faults}
}

func (a *appTest) launch(spec trial.Spec) *trial.Outcome {
	a.t.Helper()
	outcome, err := trial.Launch(a.t.Context(), a.binary, spec, a.app.StallTimeout)
	a.must(err)
	return outcome
}

func (a *appTest) sweep(first, last uint64) {
	a.t.Helper()
	var failed *trial.Outcome
	var reach faultReach
	ctx, cancel := beforeTimeout(a.t.Context(), a.t)
	defer cancel()
	for outcome, err := range a.launchAll(ctx, first, last) {
		a.t.Helper() // the body of this loop is a function of its own
		// A pass with fewer seeds would depend on the speed of the machine.
		if errors.Is(err, context.DeadlineExceeded) {
			a.t.Fatalf("weirtest: the timeout of go test has come after %s had passed, of the seeds %d to %d. Raise "+
				"-timeout, or run fewer with App.Seeds, %s or -short", counted(reach.seeds, "seed"), first, last, seedVariable)
		}
		a.must(err)
		if outcome.Failure != nil {
			failed = outcome
			break
		}
		reach.add(outcome)
		if first == last {
			a.logPassed(outcome)
		} else if testing.Verbose() && reach.seeds%seedsPerProgress == 0 && outcome.Seed != last {
			a.t.Logf("weirtest: the seeds %d to %d have passed so far", first, outcome.Seed)
		}
		if a.binary.IsExact && outcome.Seed == first {
			a.checkExact(outcome)
		}
	}
	if failed != nil && a.escapeStall(failed) {
		a.sweep(first, last)
		return
	}
	if failed != nil {
		a.t.Fatal(a.explain(failed))
	}
	if reach.run == 0 {
		a.t.Fatal("weirtest: no client has sent anything to the simulated cluster during Run, so no fault could happen; " +
			"give each client the World's dialer and addresses")
	}
	if reach.faults == 0 && a.app.kinds() != 0 && last-first+1 >= seedsWithAFault {
		a.t.Fatalf("weirtest: no fault has happened in any of the seeds %d to %d. Requests set faults off, so let the "+
			"application work before Heal is called or Run returns. For a test without faults, set Without to AllFaults",
			first, last)
	}
	if reach.instanceFaults == 0 && a.app.InstanceFaults != 0 && last-first+1 >= seedsWithAFault {
		a.t.Fatalf("weirtest: the App has InstanceFaults, but none has happened in any of the seeds %d to %d. They hit "+
			"only the instances of World.Start, and only while those run and requests are sent", first, last)
	}
	a.t.Logf("weirtest: %v", &reach)
}

// suggestMore says how to run the seeds after last.
func (a *appTest) suggestMore(last uint64) {
	a.t.Helper()
	text := fmt.Sprintf("weirtest: %s passed %s. A rare bug needs more; run them with:\n    %s=%d-%d %s -timeout 0",
		a.t.Name(), counted(int(last), "seed"), seedVariable, last+1, last+suggestedSeeds, a.testCommand())
	if testing.Verbose() {
		a.t.Log(text)
		return
	}
	fmt.Println(text) // go test drops the log of a test that passes
}

// launchAll runs a range of seeds, several at a time, and yields their outcomes in order.
func (a *appTest) launchAll(ctx context.Context, first, last uint64) iter.Seq2[*trial.Outcome, error] {
	type result struct {
		outcome *trial.Outcome
		err     error
	}
	return func(yield func(*trial.Outcome, error) bool) {
		a.t.Helper()
		var processes sync.WaitGroup
		defer processes.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var running []chan result
		for next, isLaunching := first, true; isLaunching || len(running) > 0; running = running[1:] {
			for ; isLaunching && len(running) < min(runtime.GOMAXPROCS(0), maxProcesses); next++ {
				spec := a.spec(next, nil)
				done := make(chan result, 1)
				processes.Go(func() {
					outcome, err := trial.Launch(ctx, a.binary, spec, a.app.StallTimeout)
					done <- result{outcome, err}
				})
				running = append(running, done)
				isLaunching = next != last
			}
			if r := <-running[0]; !yield(r.outcome, r.err) {
				return
			}
		}
	}
}

func (a *appTest) logPassed(o *trial.Outcome) {
	a.t.Helper()
	a.t.Logf("weirtest: seed %d passed: %d requests and %d faults in %v of virtual time, trace hash %016x",
		o.Seed, o.Requests, len(o.Fired()), o.Virtual.Round(time.Millisecond), o.Hash)
}

// checkExact runs a seed again, and says if that gives another run. This fails the test only under the command of exact
// mode, because other tests may be in that mode only for the sake of their mutexes.
func (a *appTest) checkExact(first *trial.Outcome) {
	a.t.Helper()
	report := a.t.Logf
	if isUnderExactCommand() {
		report = a.t.Fatalf
	}
	if second := a.launch(first.Spec); !isSameRun(first, second) {
		report("weirtest: exact mode does not hold for this test: two runs of seed %d gave the trace hashes "+
			"%016x and %016x. %s\nThe application depends on something outside the simulation, such as a file, the "+
			"process id, a real server, a goroutine that was started before Run, or the order of a large map "+
			"with pointers as keys.", first.Seed, first.Hash, second.Hash, firstDifference(first, second))
	}
}

// replay runs a seed with some of its faults, and shows its whole timeline.
func (a *appTest) replay(spec trial.Spec) {
	a.t.Helper()
	outcome := a.launch(spec)
	for runs := 1; !a.binary.IsExact && outcome.Failure == nil && runs < inexactReplays; runs++ {
		outcome = a.launch(spec)
	}
	if a.escapeStall(outcome) {
		outcome = a.launch(spec)
	}
	if a.binary.IsExact && outcome.Failure == nil {
		a.checkExact(outcome)
	}
	a.showReplay(outcome)
}

func (a *appTest) showReplay(o *trial.Outcome) {
	a.t.Helper()
	if o.Failure != nil {
		a.t.Fatalf("weirtest: seed %d failed, trace hash %016x: %s\n\n%s\n%s",
			o.Seed, o.Hash, printable(o.Failure.Text), story(o), a.writePage(o))
	}
	a.logPassed(o)
	a.t.Log(story(o))
}

// parseFaults returns the faults that the value of faultsVariable selects, or nil for all.
func parseFaults(value string) ([]int, error) {
	switch value {
	case "", "all":
		return nil, nil
	case "none":
		return []int{}, nil
	}
	var faults []int
	for field := range strings.SplitSeq(value, ",") {
		number, err := strconv.Atoi(strings.TrimSpace(field))
		if err != nil || number < 1 {
			return nil, fmt.Errorf("%s=%q: use numbers from 1, such as 2,5, or the word all or none", faultsVariable, value)
		}
		faults = append(faults, number)
	}
	return faults, nil
}

// parseCall returns the call that the value of callVariable selects, or 0 for all.
func parseCall(value string) (int, error) {
	if value == "" {
		return 0, nil
	}
	call, err := strconv.Atoi(value)
	if err != nil || call < 1 {
		return 0, fmt.Errorf("%s=%q: use the number of a call of SimulateApp within its test, from 1", callVariable, value)
	}
	return call, nil
}

func formatFaults(faults []int) string {
	if faults == nil {
		return "all"
	}
	if len(faults) == 0 {
		return "none"
	}
	numbers := make([]string, len(faults))
	for i, number := range faults {
		numbers[i] = strconv.Itoa(number)
	}
	return strings.Join(numbers, ",")
}
