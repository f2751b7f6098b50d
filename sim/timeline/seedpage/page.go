package seedpage

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/workload"
)

// New returns the page of a run that had workload.Options.Record. replay is the command that runs it again.
func New(r *workload.Result, replay string) *timeline.Page {
	d := newDrawing(r)
	page := &timeline.Page{
		Title: fmt.Sprint("Seed ", r.Seed), Outcome: "passed", Replay: replay, Chart: d.chart,
		Facts: []string{
			describeWorld(&r.Settings),
			fmt.Sprintf("%s of simulated time", timeline.Length(r.Virtual)),
			fmt.Sprintf("%d client operations", r.Ops),
			fmt.Sprintf("trace hash %016x", r.Hash),
		},
		Limits: []string{"A record's name has its client and a number: c3#17 is the 17th record of client 3."},
	}
	if d.kept.IsReplay {
		page.Title = fmt.Sprint("A plan of seed ", r.Seed)
	}
	d.drawRecords()
	if slices.ContainsFunc(d.chart.Lanes, isInstance) {
		page.Facts[0] += ", to which its autoscaler adds i-1, i-2 and so on"
	}
	switch {
	case errors.Is(r.Err, sim.ErrStopped):
		page.Outcome = "stopped"
	case r.Err != nil:
		page.Outcome = "failed"
		page.Failure = d.explain()
		if strings.HasPrefix(r.Err.Error(), "restore") {
			page.Limits = append(page.Limits, "The restored cluster ran in a separate world, which the chart does not show.")
		}
		return page
	}
	d.drawFaults(nil)
	return page
}

func isInstance(l *timeline.Lane) bool {
	return l.Group == timeline.Nodes && strings.HasPrefix(l.Name, "i-")
}

func describeWorld(s *workload.Settings) string {
	if s.Cluster == nil {
		return "one standalone broker, called " + workload.NodeMachine
	}
	return fmt.Sprintf("a cluster that starts with %d nodes", len(s.Cluster.Nodes))
}

// explain draws the faults too, because it decides which of them are near the failure.
func (d *drawing) explain() *timeline.Failure {
	r := d.result
	message, details, _ := strings.Cut(r.Err.Error(), "\n")
	violation := firstViolation(r)
	if violation != nil {
		message = violation.String()
	}
	s := d.subjectOf(message, violation)
	d.involve(s)
	nodes := d.nodesOf(s)
	d.markContext(s, nodes)
	d.drawFaults(nodes)
	d.chart.Record = s.recordName()
	brief := briefly(message, r.Oracle)
	found := timeline.Discovery{At: r.At.Sub(0), Text: "The check fails: " + brief}
	if violation != nil {
		found.Text = "After the run, the check of the clients' history finds: " + brief
		found.IsAfterwards = true
	}
	d.chart.Explain(found)
	failure := &timeline.Failure{
		Findings: d.findings(s, brief), Reporter: "The message of the check " + r.Oracle, Message: message,
		Details: details,
	}
	failure.Headline, failure.Rules = interpret(r.Oracle, message)
	if violation != nil && isNotLinearizable(r.History, violation.Partition) {
		failure.Picture = picture(r.History, violation.Partition, d.chart)
	}
	return failure
}

// interpret returns the headline of a failure, and the passages of the specification that it breaks.
func interpret(oracle, message string) (headline string, rules []timeline.Rule) {
	m, isKnown := meanings[oracle]
	if name, isInvariant := strings.CutPrefix(oracle, "invariant:"); isInvariant {
		m.headline = "An assertion in the broker's own code failed. It says: " + manual().Invariants[name]
		if number, ok := invariantRules[name]; ok {
			m.rules = []int{number}
		}
	} else if !isKnown {
		m.headline = "The check " + oracle + " failed"
	}
	promise := string(m.promise)
	for _, word := range namedPromise.FindAllStringSubmatch(message, -1) {
		if manual().Promises[word[1]] != "" { // the checker knows better than the table
			promise = word[1]
		}
	}
	if promise != "" {
		rules = append(rules, timeline.Rule{Name: promise, Text: manual().Promises[promise], Source: "docs/guarantees.md"})
	}
	for _, number := range m.rules {
		rule := manual().Rules[number]
		rules = append(rules, timeline.Rule{
			Name: fmt.Sprint("Rule ", number), Title: rule.Title, Text: rule.Text, Source: "docs/internals/protocol.md",
		})
	}
	return m.headline, rules
}

var (
	namedPromise = regexp.MustCompile(` ([A-Z][A-Za-z]+):`)
	eventPrefix  = regexp.MustCompile(`seed \d+, event \d+, \S+: `)
	// rawTime is a time of the history, in nanoseconds. An offset follows the word "offset" instead.
	rawTime = regexp.MustCompile(`\b(at |by |Call:|Return:)(\d{7,})\b`)
)

// discoveryLimit keeps the last step to a few lines. The whole message stands beside it.
const discoveryLimit = 330

// briefly returns a checker's message without what only a developer of that checker needs.
func briefly(message, oracle string) string {
	text := eventPrefix.ReplaceAllString(message, "")
	text = strings.Replace(text, oracle+": ", "", 1)
	text, _, _ = strings.Cut(text, ": &{") // a dump of fsck's report follows
	if audit, finding, ok := strings.Cut(text, ", the first: "); ok {
		audit, _, _ = strings.Cut(audit, ": ")
		_, finding, _ = strings.Cut(finding, ": ") // its kind
		text = audit + ": " + finding
	}
	text = rawTime.ReplaceAllStringFunc(text, func(match string) string {
		parts := rawTime.FindStringSubmatch(match)
		nanoseconds, _ := strconv.ParseInt(parts[2], 10, 64) // too many digits give the highest time
		return parts[1] + timeline.Seconds(time.Duration(nanoseconds))
	})
	return timeline.Shorten(text, discoveryLimit)
}
