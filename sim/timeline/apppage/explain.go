package apppage

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/timeline"
)

const (
	// stepFaults is up to how many faults are all steps. A search for fewer faults usually leaves one or two.
	stepFaults = 6
	// headlineBytes keeps a headline to two lines.
	headlineBytes = 200
)

// EventKind says what an Event is.
type EventKind int

// The kinds of event.
const (
	ClusterNote EventKind = iota // such as the end of an outage
	ClientNote                   // such as a log line
	Fault
)

// Event is a line of a test's timeline.
type Event struct {
	At           time.Duration
	Kind         EventKind
	Source, Text string
}

// Run is a failed run as its test knows it.
type Run struct {
	Title    string
	Facts    []string
	Events   []Event
	FailedAt time.Duration
	Message  string // of the failure
	Output   string // of the process
	Replay   string
}

// Explain adds a run's events and its failure to what Draw has returned. page is nil if the run's process has died.
func Explain(page *timeline.Page, run Run) *timeline.Page {
	if page == nil {
		page = &timeline.Page{Chart: &timeline.Chart{Clock: "simulated time"}, Failure: &timeline.Failure{}}
		page.Limits = []string{"The chart has no partitions, brokers or requests, because the seed's process did not " +
			"come to report them."}
	}
	page.Title = run.Title
	page.Facts = run.Facts
	page.Outcome = "failed"
	page.Replay = run.Replay
	message := withoutTrace(run.Message)
	page.Failure.Headline = "The test failed: " + Gist(message)
	page.Failure.Reporter = "The test's message"
	page.Failure.Message = message
	page.Failure.Details = run.Output

	chart := page.Chart
	chart.Whole.To = max(chart.Whole.To, run.FailedAt)
	chooseSubject(page, message)
	if chart.Record != "" {
		chart.InvolveRecord(chart.Record)
	}
	for _, item := range chart.Items {
		isChange := item.Style == timeline.Death || item.Style == timeline.Gap
		if isChange && item.Role == timeline.Unrelated {
			item.Role = timeline.Context
		}
	}
	drawEvents(chart, run.Events)
	chart.Explain(timeline.Discovery{At: run.FailedAt, Text: page.Failure.Headline, IsAfterwards: chart.Record != ""})
	return page
}

// chooseSubject prefers the record that the message names to the duplicate that Draw has found. An application may
// well tolerate that duplicate, and fail for another reason.
func chooseSubject(page *timeline.Page, message string) {
	duplicate := page.Chart.Record
	named := recordNamedIn(message, page.Chart)
	switch {
	case named != "" && named != duplicate:
		page.Chart.Record = named
		page.Failure.Findings = nil
	case duplicate != "" && !slices.Contains(quotedWords(message), duplicate):
		page.Failure.Findings = append(page.Failure.Findings,
			"The test's message does not name that record, so its copies need not be why the test failed.")
	}
}

func quotedWords(message string) (words []string) {
	for _, w := range word.FindAllString(message, -1) {
		words = append(words, strconv.Quote(w))
	}
	return words
}

var (
	// testifyTrace is the stack with which a message of testify begins, and testifyIndent the margin of its other lines.
	testifyTrace  = regexp.MustCompile(`(?s)\s*\tError Trace:.*?\tError: +\t`)
	testifyIndent = regexp.MustCompile(`(?m)^\t(?: +\t)?`)
	faultLength   = regexp.MustCompile(` for ((?:[\d.]+(?:h|m|s|ms|µs))+)\b`)
	word          = regexp.MustCompile(`[\w.-]*\w`)
)

// withoutTrace lets a message of testify begin with what is wrong. Its place already names the line.
func withoutTrace(message string) string {
	if !testifyTrace.MatchString(message) {
		return message
	}
	return testifyIndent.ReplaceAllString(testifyTrace.ReplaceAllString(message, " "), "")
}

// Gist returns the beginning of a test's message as one line.
func Gist(message string) string {
	message, _, _ = strings.Cut(withoutTrace(message), "\nTest:")
	message, _, _ = strings.Cut(strings.TrimSpace(message), "\n\n")
	line := strings.Join(strings.Fields(message), " ")
	if first, _, _ := strings.Cut(message, "\n"); len(line) > headlineBytes/2 {
		line = strings.TrimRight(first, ": ")
	}
	return timeline.Shorten(line, headlineBytes)
}

// recordNamedIn returns the record whose value is a word of a message. A message that lists many names none.
func recordNamedIn(message string, chart *timeline.Chart) (record string) {
	const shortest, most = 4, 3 // a number or a short word would match by chance
	words := map[string]bool{}
	for _, w := range word.FindAllString(message, -1) {
		words[strconv.Quote(w)] = len(w) >= shortest
	}
	var named []string
	for _, item := range chart.Items {
		for _, name := range item.Records {
			if words[name] {
				words[name] = false
				named = append(named, name)
			}
		}
	}
	if len(named) == 0 || len(named) > most {
		return ""
	}
	return named[0]
}

func drawEvents(chart *timeline.Chart, events []Event) {
	faults := chart.Lane(timeline.Faults, "injected faults")
	for _, e := range events {
		chart.Whole.To = max(chart.Whole.To, e.At)
		item := timeline.Item{From: e.At, Style: timeline.Note, Text: e.Text}
		switch e.Kind {
		case Fault:
			item.Style = timeline.Fault
			item.Label = e.Text
			item.Text = fmt.Sprintf("%s: %s", e.Source, e.Text)
			item.Role = timeline.Context
			if match := faultLength.FindStringSubmatch(e.Text); match != nil {
				length, _ := time.ParseDuration(match[1]) // without one it is an instant
				item.To = e.At + length
			}
			faults.Add(item)
		case ClusterNote:
			chart.Lane(timeline.Nodes, "cluster").Add(item)
		case ClientNote:
			item.Text = fmt.Sprintf("%s: %s", e.Source, e.Text)
			if chart.Record == "" { // the record's own items say more than the lines around them
				item.Role = timeline.Context
			}
			chart.Lane(timeline.Clients, logLane(e.Source)).Add(item)
		}
	}
	// Among many faults, those near the record matter. Without a record, the last ones are the best guess.
	if len(faults.Items) <= stepFaults || chart.Record == "" {
		for i := max(0, len(faults.Items)-stepFaults); i < len(faults.Items); i++ {
			faults.Items[i].Role = timeline.Involved
		}
	}
}

// logLane keeps the lines of a machine apart from its requests.
func logLane(source string) string {
	if source == "log" {
		return source
	}
	return "log of " + source
}
