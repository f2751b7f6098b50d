package trial

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

const (
	// OuterSignature is that of a failure of the enclosing test. Only the process's output has its message.
	OuterSignature = "outer"
	// LeakReport is part of what go.uber.org/goleak prints when it fails a test.
	LeakReport = "found unexpected goroutines"
	raceReport = "WARNING: DATA RACE"
)

var crashLine = regexp.MustCompile(`(?m)^(panic|fatal error): .*`)

// failure explains a process that did not finish its run, or has failed after that.
func (p progress) failure(output string, exit error, stallTimeout time.Duration, isExact bool) *Failure {
	switch {
	case p.finished && (exit != nil || strings.Contains(output, raceReport)):
		return &Failure{Signature: OuterSignature, Text: "the enclosing test has failed in this seed's process"}
	case p.finished:
		return nil
	case p.stalled:
		return explainStall(output, stallTimeout, isExact)
	}
	if at := crashLine.FindStringIndex(output); at != nil {
		return explainCrash(output[at[0]:])
	}
	if !p.started {
		return &Failure{Signature: "not started", Unsupported: true, Text: "each seed runs the test again in a new " +
			"process, but there the test did not come to this SimulateApp; give it the same name and steps in every run"}
	}
	return &Failure{Signature: "exit", Text: fmt.Sprintf("the process exited during the run (%v)", exit)}
}

func explainCrash(report string) *Failure {
	// The first paragraph is the message, and the second is the stack of its goroutine.
	paragraphs := strings.SplitN(report, "\n\n", 3)
	text := strings.Join(paragraphs[:min(2, len(paragraphs))], "\n\n")
	if !strings.Contains(paragraphs[0], "bubble") {
		return &Failure{Signature: "panic", Text: text}
	}
	return &Failure{Signature: "bubble", Unsupported: true, Text: "a goroutine outside the simulation shares a " +
		"channel, a timer or a WaitGroup with one inside. Start every goroutine of the application within Setup or Run, " +
		"and not in init or TestMain. Go says: " + text}
}

// explainOuter puts the message of the assertion that has failed the enclosing test at the head of its failure.
func explainOuter(f Failure, output string) *Failure {
	if strings.Contains(output, raceReport) {
		return &Failure{Signature: "race", Text: "the race detector has found a data race; see the output"}
	}
	if _, leaks, hasLeaks := strings.Cut(output, LeakReport); hasLeaks {
		lines := strings.Split(leaks, "\n")
		return &Failure{Signature: "leak", Text: "goleak has found goroutines that the application has left behind. " +
			"The simulator has ended its own, but cannot end those of an instance that was killed or stays cut off, " +
			"and virtual time ends with the run. goleak says" + strings.Join(lines[:min(len(lines), shownLeakLines)], "\n")}
	}
	if messages := testMessages(output); messages != "" {
		f.Text = messages + "\nThat failure is on the enclosing test. Assert on the t that Setup and Run are given, " +
			"as with require.New(t) in a testify suite, to see it in the timeline"
	}
	return &f
}

const shownLeakLines = 40

var messageStart = regexp.MustCompile(`^ +\S+\.go:\d+: `)

// testMessages returns what package testing has printed for the failed tests of a process.
func testMessages(output string) string {
	_, report, _ := strings.Cut("\n"+output, "\n--- FAIL: ")
	var messages []string
	for line := range strings.SplitSeq(report, "\n") {
		isIndented := strings.HasPrefix(line, " ") && !strings.HasPrefix(strings.TrimSpace(line), "--- ")
		if messageStart.MatchString(line) || isIndented && len(messages) > 0 {
			messages = append(messages, strings.TrimLeft(line, " "))
		}
	}
	return strings.Join(messages, "\n")
}
