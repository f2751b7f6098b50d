package weirtest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/weirmq/weir/sim/shrink"
	"github.com/weirmq/weir/sim/timeline/apppage"
	"github.com/weirmq/weir/weirtest/internal/trial"
)

const (
	// The search for fewer faults tries up to singleTries of them alone, and then up to shrinkBudget subsets.
	singleTries  = 40
	shrinkBudget = 60
	// mostSelectedFaults keeps a selection within the size of an environment variable, and of a command to copy.
	mostSelectedFaults = 500
	// No further run begins after explainTime, or within deadlineMargin of the timeout of go test, which would lose the
	// whole report.
	explainTime    = 2 * time.Minute
	deadlineMargin = time.Minute
	// exactCommand is go test with every test in exact mode.
	exactCommand = "go run github.com/weirmq/weir/weirtest/exact"
	// confirmations is how often the shrunk run is repeated on stock Go, to tell how well it replays.
	confirmations = 5
	// These keep a failure to a few screens. Its replay shows the whole timeline.
	shownFaults      = 20
	shownEntries     = 120
	shownLogLines    = 60
	shownOutputLines = 60
)

// explain returns the report of a seed that has failed.
func (a *appTest) explain(failed *trial.Outcome) string {
	a.t.Helper()
	var text strings.Builder
	if failed.Failure.Unsupported {
		fmt.Fprintf(&text, "weirtest: seed %d cannot be simulated: %s\n\n", failed.Seed, printable(failed.Failure.Text))
		shorten(failed)
		fmt.Fprintf(&text, "%s\nRun it again with:\n    %s", story(failed), a.replayCommand(failed.Spec))
		return text.String()
	}
	until := time.Now().Add(explainTime)
	if deadline, ok := a.t.Deadline(); ok && deadline.Add(-deadlineMargin).Before(until) {
		until = deadline.Add(-deadlineMargin)
	}
	smallest := a.shrink(failed, until)
	fmt.Fprintf(&text, "weirtest: seed %d failed: %s\n\n", failed.Seed, printable(smallest.Failure.Text))
	fmt.Fprintf(&text, "%s\n", listFaults(failed, smallest))
	reliability := a.confirm(smallest, until)
	fmt.Fprintf(&text, "%s\n\n", a.writePage(smallest))
	shorten(smallest)
	fmt.Fprintf(&text, "%s\n%s:\n    %s", story(smallest), reliability, a.replayCommand(smallest.Spec))
	return text.String()
}

func shorten(o *trial.Outcome) {
	o.KeepLastLogLines(shownLogLines)
	excess := max(0, len(o.Timeline)-shownEntries)
	o.Timeline = o.Timeline[excess:]
	o.Omitted += excess
}

// shrink returns a run with the same failure and as few of the seed's faults as it can find in time.
func (a *appTest) shrink(failed *trial.Outcome, until time.Time) *trial.Outcome {
	a.t.Helper()
	smallest := failed
	faultless := a.launch(a.spec(failed.Seed, []int{}))
	if failsAlike(failed, faultless) {
		return faultless
	}
	firstToFail := func(candidates [][]int) int {
		return slices.IndexFunc(candidates, func(faults []int) bool {
			if len(faults) == 0 || time.Now().After(until) {
				return false
			}
			outcome := a.launch(a.spec(failed.Seed, slices.Clone(faults)))
			if !failsAlike(failed, outcome) {
				return false
			}
			smallest = outcome
			return true
		})
	}
	if firstToFail(singleFaults(failed, faultless.ExposedRequests)) >= 0 {
		return smallest
	}
	faults := failed.Fired()
	slices.Sort(faults)
	faults = faults[max(0, len(faults)-mostSelectedFaults):]
	search := shrink.New(faults, firstToFail, shrink.Options{Budget: shrinkBudget})
	shrink.Drop(search, shrink.List[[]int, int]{
		Name: "faults",
		Get:  func(faults []int) []int { return faults },
		Set:  func(_, faults []int) []int { return faults },
	})
	if smallest == failed { // that run also had the faults which found no target, and those count for its hash
		firstToFail([][]int{faults})
	}
	return smallest
}

// singleFaults returns faults of a failed run to try alone, the latest first. Without the retries that the other faults
// have caused, the application gets further with each request. The fault that then meets the bug is often an earlier
// one than in the failed run, and none is of use that a run with only so many requests would not come to.
func singleFaults(failed *trial.Outcome, requests int) (singles [][]int) {
	for _, e := range slices.Backward(failed.Timeline) {
		if e.Fault > 0 && e.Request <= requests && len(singles) < singleTries {
			singles = append(singles, []int{e.Fault})
		}
	}
	return singles
}

func failsAlike(a, b *trial.Outcome) bool {
	return b.Failure != nil && b.Failure.Signature == a.Failure.Signature
}

func listFaults(original, smallest *trial.Outcome) string {
	if len(smallest.Fired()) == 0 {
		return "It fails without any of the seed's faults.\n"
	}
	var text strings.Builder
	fmt.Fprintf(&text, "The fewest faults that still fail, %d of %d:\n", len(smallest.Fired()), len(original.Fired()))
	faults := slices.DeleteFunc(slices.Clone(smallest.Timeline), func(e trial.Entry) bool { return e.Fault == 0 })
	if len(faults) > shownFaults {
		fmt.Fprintf(&text, "    The last %d of them are:\n", shownFaults)
	}
	for _, e := range faults[max(0, len(faults)-shownFaults):] {
		text.WriteString(formatEntry(e))
	}
	return text.String()
}

// confirm runs what the replay command will, and says how reliable that is.
func (a *appTest) confirm(smallest *trial.Outcome, until time.Time) string {
	a.t.Helper()
	if time.Now().After(until) {
		return "The search for fewer faults has run out of time. Replay this run with"
	}
	if a.binary.IsExact {
		if again := a.launch(smallest.Spec); !isSameRun(smallest, again) {
			return "Exact mode does not hold for this test, because a second run differed. " +
				firstDifference(smallest, again) + "\nTry to replay it with"
		}
		return "A second run was identical. Replay it with"
	}
	var runs, failures int
	for ; runs == 0 || runs < confirmations && time.Now().Before(until); runs++ {
		if failsAlike(smallest, a.launch(smallest.Spec)) {
			failures++
		}
	}
	return fmt.Sprintf("It failed again in %d of %d runs. For an exact replay, find the failure with %s.\n"+
		"This command tries up to %d times", failures, runs, trial.ExactSetting, inexactReplays)
}

// isSameRun also compares when each line was logged, because a process that has crashed reports no hash. The text of a
// line may differ by the addresses that it prints.
func isSameRun(a, b *trial.Outcome) bool {
	isSameEvent := func(a, b trial.Entry) bool { return a.At == b.At && a.Source == b.Source }
	return a.Hash == b.Hash && (a.Failure == nil) == (b.Failure == nil) &&
		slices.EqualFunc(a.Timeline, b.Timeline, isSameEvent)
}

func (a *appTest) replayCommand(spec trial.Spec) string {
	faults := formatFaults(spec.Faults)
	return fmt.Sprintf("%s=%d %s=%s %s", seedVariable, spec.Seed, faultsVariable, faults, a.testCommand())
}

// testCommand returns the command that runs this call of SimulateApp again, without its choice of seeds and faults.
func (a *appTest) testCommand() string {
	command := "go test"
	if a.binary.IsExact && !a.app.Exact {
		command = exactCommand
	}
	if a.call > 1 {
		command = fmt.Sprintf("%s=%d %s", callVariable, a.call, command)
	}
	command += testArguments(a.t.Name())
	for _, flag := range trial.GivenFlags("test.short") {
		command += " " + shellQuote(flag)
	}
	return command
}

// story returns the timeline of a run, and what its process has printed.
func story(o *trial.Outcome) string {
	var text strings.Builder
	text.WriteString("Timeline, in seconds of virtual time")
	if o.Omitted > 0 {
		fmt.Fprintf(&text, ", without %d earlier lines", o.Omitted)
	}
	text.WriteString(":\n")
	for _, e := range o.Timeline {
		if o.Failure != nil && e.Text == o.Failure.Text { // it stands above in full
			e.Text = apppage.Gist(e.Text)
		}
		text.WriteString(formatEntry(e))
	}
	if output := printedOutput(o); output != "" {
		fmt.Fprintf(&text, "\nOutput of the process:\n%s\n", printable(output))
	}
	return text.String()
}

// printedOutput returns the last lines of the output, without what package testing and the runtime add at the end.
func printedOutput(o *trial.Outcome) string {
	output := "\n" + o.Output
	for _, end := range []string{"\nPASS\n", "\nSIGQUIT: quit\n", "\npanic: ", "\nfatal error: "} {
		output, _, _ = strings.Cut(output, end)
	}
	lines := strings.Split(strings.TrimSpace(output), "\n")
	return strings.Join(lines[max(0, len(lines)-shownOutputLines):], "\n")
}

func formatEntry(e trial.Entry) string {
	const indent = "\n                         "
	text := strings.ReplaceAll(printable(e.Text), "\n", indent)
	return fmt.Sprintf("%9.3f  %-12s  %s\n", e.At.Seconds(), printable(e.Source), text)
}

// printable escapes the control characters of an application's text, which may hold the bytes of any message.
func printable(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			escaped.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
			continue
		}
		escaped.WriteRune(r)
	}
	return escaped.String()
}

// firstDifference shows where the timelines of two runs part.
func firstDifference(a, b *trial.Outcome) string {
	for i := range min(len(a.Timeline), len(b.Timeline)) {
		if a.Timeline[i] != b.Timeline[i] {
			return "The timelines first differ in:\n" + formatEntry(a.Timeline[i]) + formatEntry(b.Timeline[i])
		}
	}
	return "The timelines do not show where; more log lines would."
}
