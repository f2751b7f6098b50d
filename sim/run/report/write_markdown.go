package report

import (
	_ "embed" // the template
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/template"

	"github.com/weirmq/weir/sim/run"
)

//go:embed report.md.tmpl
var markdownPage string

// WriteMarkdown renders the report's first screen, timeline, claims and recorded results as Markdown. Its links are
// relative to docs/evidence.
func WriteMarkdown(w io.Writer, e *Evidence) error {
	past, err := parseRecorded(recordedJSON)
	if err != nil {
		return err
	}
	own := template.FuncMap{"escape": escapeMarkdown, "spotLanes": spotLanes, "eventLetter": eventLetter}
	t, err := template.New("report").Funcs(functions()).Funcs(firstScreen(past)).Funcs(own).Parse(markdownPage)
	if err != nil {
		return fmt.Errorf("parse the report's template: %w", err)
	}
	if err := t.Execute(w, e); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return nil
}

// escapeMarkdown keeps the text of a result from becoming markup or ending a table's cell.
func escapeMarkdown(text string) string {
	var b strings.Builder
	for _, r := range strings.Join(strings.Fields(text), " ") {
		if strings.ContainsRune("\\`*_[]()<>|&~#!", r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}

const (
	// laneStep is the seconds in a column of spotLanes. Producers write more often, so an empty column is a real pause.
	laneStep = 0.1
	// laneSecond is the columns in a second.
	laneSecond = 10
)

// spotLanes draws a spot loss as text: for each partition and column, the number of the leader that acknowledged a
// write, or a dot.
func spotLanes(l *run.SpotLoss) string {
	first := int(math.Ceil(l.From / laneStep))
	width := int(l.To/laneStep) - first
	if width <= 0 {
		return ""
	}
	column := func(at float64) int { return int(math.Floor(at/laneStep)) - first }
	var b strings.Builder
	row := func(name, cells string) {
		b.WriteString(strings.TrimRight(fmt.Sprintf("%-12s%s", name, cells), " ") + "\n")
	}

	axis := strings.Repeat(" ", max(0, column(0)))
	for second := 0; column(0)+second*laneSecond < width; second++ {
		axis += fmt.Sprintf("%-*s", laneSecond, fmt.Sprintf("|%d s", second))
	}
	row("", axis)
	for _, p := range l.Partitions {
		cells := []byte(strings.Repeat(".", width))
		for _, at := range p.Acks {
			if i := column(at); i >= 0 && i < width {
				cells[i] = leaderMark(p.Leaders, at)
			}
		}
		row(p.Name, string(cells))
	}
	markers := []byte(strings.Repeat(" ", width))
	for n, m := range slices.Backward(l.Events) { // so that a column shows the first of its events
		if i := column(m.At); i >= 0 && i < width {
			markers[i] = eventLetter(n)[0]
		}
	}
	row("events", string(markers))
	return b.String()
}

// leaderMark is the last character of the name of the newest leader at a time.
func leaderMark(leaders []run.LeaderSpan, at float64) byte {
	for _, s := range slices.Backward(leaders) {
		if s.From <= at && s.Node != "" {
			return s.Node[len(s.Node)-1]
		}
	}
	return '?'
}

// eventLetter names an event in spotLanes, where digits are brokers.
func eventLetter(n int) string { return string(rune('a' + n%26)) }
