package report

import (
	"fmt"
	"html/template"
	"time"

	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/seedpage"
)

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// ratesFigure draws a run's operations by outcome, with its faults, crashes and starts.
func ratesFigure(t *run.Timeline) template.HTML {
	if t == nil || t.Length <= 0 || len(t.OK) == 0 {
		return ""
	}
	return template.HTML(ratesChart(t).Figure())
}

func ratesChart(t *run.Timeline) *timeline.Chart {
	chart := &timeline.Chart{Clock: "time of the run", Whole: timeline.Period{To: duration(t.Length)}}
	addFault := func(name string, from, to float64) {
		lane := chart.Lane(timeline.Faults, name)
		lane.About = seedpage.FaultMeaning(name)
		lane.Add(timeline.Item{From: duration(from), To: duration(to), Style: timeline.Fault, Text: name})
	}
	for _, b := range t.Bands {
		addFault(b.Fault, b.From, b.To)
	}
	for _, m := range t.Marks {
		item := timeline.Item{From: duration(m.At), Style: timeline.Event, Text: m.Text}
		switch m.Kind {
		case "fault":
			addFault(m.Text, m.At, m.At)
		case "failure":
			chart.Steps = append(chart.Steps, timeline.Step{At: item.From, Text: m.Text, IsFailure: true})
		case "crash":
			item.Style = timeline.Death
			chart.Lane(timeline.Nodes, "crashes").Add(item)
		default:
			chart.Lane(timeline.Nodes, "starts").Add(item)
		}
	}
	addOutcome := func(style timeline.Style, bins []int) {
		level := &timeline.Level{Style: style, Unit: "operations in " + timeline.Length(duration(t.Bin))}
		for i, n := range bins {
			level.Points = append(level.Points, timeline.Point{At: duration(float64(i) * t.Bin), Value: int64(n)})
		}
		chart.Lane(timeline.Clients, string(style)).Level = level
	}
	addOutcome(timeline.Succeeded, t.OK)
	addOutcome(timeline.Failed, t.Failed)
	addOutcome(timeline.Unknown, t.Open)
	return chart
}

// spotLossFigure draws a lane for each partition with its leaders and acknowledgements, and numbers the events.
func spotLossFigure(l *run.SpotLoss) template.HTML {
	if l.To <= l.From {
		return ""
	}
	return template.HTML(spotLossChart(l).Figure())
}

func spotLossChart(l *run.SpotLoss) *timeline.Chart {
	chart := &timeline.Chart{Clock: "since the notice"}
	chart.Whole = timeline.Period{From: duration(l.From), To: duration(l.To)}
	for _, p := range l.Partitions {
		lane := chart.Lane(timeline.Partitions, p.Name)
		addLeaderless := func(from, to float64) {
			if to > from {
				text := p.Name + " has no running leader"
				lane.Add(timeline.Item{From: duration(from), To: duration(to), Style: timeline.Leaderless, Text: text})
			}
		}
		ledUntil := l.From
		for _, s := range p.Leaders {
			addLeaderless(ledUntil, s.From)
			ledUntil = s.To
			text := fmt.Sprintf("%s leads %s", s.Node, p.Name)
			lane.Add(timeline.Item{
				From: duration(s.From), To: duration(s.To), Style: timeline.Leader, Label: s.Node, Text: text,
			})
		}
		addLeaderless(ledUntil, l.To)
		for _, ack := range p.Acks {
			at := duration(ack) // it may be negative, so To cannot be left out
			lane.Add(timeline.Item{From: at, To: at, Style: timeline.Ack, Text: p.Name + " acknowledges a write"})
		}
	}
	for _, m := range l.Events {
		chart.Steps = append(chart.Steps, timeline.Step{At: duration(m.At), Text: m.Text})
	}
	return chart
}

// longestGap is the longest pause in acknowledgements of a partition that the lost broker led.
func longestGap(l *run.SpotLoss) (gap float64) {
	for _, p := range l.Partitions {
		gap = max(gap, p.Gap)
	}
	return gap
}
