package weirtest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/weirmq/weir/sim/shrink"
	"github.com/weirmq/weir/weirtest/internal/trial"
)

const (
	// shrinkBudget is enough to try every single fault of a long run, and keeps a failure within about a minute.
	shrinkBudget = 60
	// confirmations is how often the shrunk run is repeated on stock Go, to tell how well it replays.
	confirmations = 5
	// shownLogLines and shownOutputLines keep a failure to a few screens. Its replay shows every log line.
	shownLogLines    = 60
	shownOutputLines = 60
)

// explain returns the report of a seed that has failed.
func (a *appTest) explain(failed *trial.Outcome) string {
	a.t.Helper()
	var text strings.Builder
	if failed.Failure.Unsupported {
		fmt.Fprintf(&text, "weirtest: seed %d cannot be simulated: %s\n\n", failed.Seed, printable(failed.Failure.Text))
		failed.KeepLastLogLines(shownLogLines)
		fmt.Fprintf(&text, "%s\nRun it again with:\n    %s", story(failed), a.replayCommand(failed.Seed, failed.Fired()))
		return text.String()
	}
	smallest := a.shrink(failed)
	faults := smallest.Faults
	if faults == nil {
		faults = smallest.Fired()
	}
	fmt.Fprintf(&text, "weirtest: seed %d failed: %s\n\n", failed.Seed, printable(smallest.Failure.Text))
	fmt.Fprintf(&text, "%s\n", listFaults(failed, smallest))
	reliability := a.confirm(smallest, faults)
	smallest.KeepLastLogLines(shownLogLines)
	fmt.Fprintf(&text, "%s\n%s:\n    %s", story(smallest), reliability, a.replayCommand(failed.Seed, faults))
	return text.String()
}

// shrink returns a run with the same failure and as few of the seed's faults as it can find.
func (a *appTest) shrink(failed *trial.Outcome) *trial.Outcome {
	a.t.Helper()
	smallest := failed
	firstToFail := func(candidates [][]int) int {
		return slices.IndexFunc(candidates, func(faults []int) bool {
			outcome := a.launch(a.spec(failed.Seed, append([]int{}, faults...)))
			if !failsAlike(failed, outcome) {
				return false
			}
			smallest = outcome
			return true
		})
	}
	faults := failed.Fired()
	slices.Sort(faults)
	search := shrink.New(faults, firstToFail, shrink.Options{Budget: shrinkBudget})
	shrink.Drop(search, shrink.List[[]int, int]{
		Name: "faults",
		Get:  func(faults []int) []int { return faults },
		Set:  func(_, faults []int) []int { return faults },
	})
	return smallest
}

func failsAlike(a, b *trial.Outcome) bool {
	return b.Failure != nil && b.Failure.Signature == a.Failure.Signature
}

func listFaults(original, smallest *trial.Outcome) string {
	if len(smallest.Fired()) == 0 {
		return "It fails without any of the seed's faults.\n"
	}
	text := fmt.Sprintf("The fewest faults that still fail, %d of %d:\n", len(smallest.Fired()), len(original.Fired()))
	for _, e := range smallest.Timeline {
		if e.Fault > 0 {
			text += formatEntry(e)
		}
	}
	return text
}

// confirm runs what the replay command will, and says how reliable that is.
func (a *appTest) confirm(smallest *trial.Outcome, faults []int) string {
	a.t.Helper()
	spec := a.spec(smallest.Seed, faults)
	if a.isExact {
		again := a.launch(spec)
		if !failsAlike(smallest, again) || again.Hash != smallest.Hash {
			return "Exact mode does not hold for this test, because a second run differed. " +
				firstDifference(smallest, again) + "\nTry to replay it with"
		}
		return fmt.Sprintf("A second run had the same trace hash, %016x. Replay it with", again.Hash)
	}
	failures := 0
	for range confirmations {
		if failsAlike(smallest, a.launch(spec)) {
			failures++
		}
	}
	return fmt.Sprintf("It failed again in %d of %d runs. For an exact replay, find the failure with `%s`\n"+
		"in the place of `go test`. This command tries up to %d times",
		failures, confirmations, trial.ExactCommand, inexactReplays)
}

func (a *appTest) replayCommand(seed uint64, faults []int) string {
	command := "go test"
	if a.isExact {
		command = trial.ExactCommand
	}
	return fmt.Sprintf("%s=%d %s=%s %s%s",
		seedVariable, seed, faultsVariable, formatFaults(faults), command, testArguments(a.t.Name()))
}

// story returns the timeline of a run, and what its process has printed.
func story(o *trial.Outcome) string {
	var text strings.Builder
	text.WriteString("Timeline, in seconds of virtual time")
	if o.Omitted > 0 {
		fmt.Fprintf(&text, ", without the first %d log lines", o.Omitted)
	}
	text.WriteString(":\n")
	for _, e := range o.Timeline {
		if o.Failure != nil && e.Text == o.Failure.Text { // it stands above in full
			e.Text, _, _ = strings.Cut(strings.TrimSpace(e.Text), "\n")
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
