package report

import (
	"fmt"
	"html/template"
	"strconv"

	"github.com/weirmq/weir/sim/run"
)

const (
	spotLeft     = 80.0
	spotLane     = 38.0 // height of a partition's row
	markerRadius = 8.0
)

// spotTimeline draws a spot loss: a row per partition with its leaders and acknowledgements, and a numbered line for
// each event.
func spotTimeline(l *run.SpotLoss) template.HTML {
	if l.To <= l.From {
		return ""
	}
	at := func(s float64) float64 { return spotLeft + (chartWidth-spotLeft-12)*(s-l.From)/(l.To-l.From) }
	levels, depth := stackMarkers(l.Events, at)
	top := float64(depth)*(2*markerRadius+2) + 10
	bottom := top + spotLane*float64(len(l.Partitions))
	d := draw(chartWidth, bottom+24, "partition leaders and acknowledgements around the loss of "+l.Node)
	for i, p := range l.Partitions {
		y := top + spotLane*float64(i)
		d.text("label", "end", spotLeft-8, y+13, p.Name)
		d.rect("leaderless", spotLeft, y, at(l.To)-spotLeft, 18, "")
		for _, s := range p.Leaders {
			class := "leader"
			if s.Node == l.Node {
				class = "leader lost"
			}
			d.rect(class, at(s.From), y, at(s.To)-at(s.From), 18, s.Node+" leads "+p.Name)
			if at(s.To)-at(s.From) > 24 {
				d.text("label", "start", at(s.From)+5, y+13, s.Node)
			}
		}
		for _, ack := range p.Acks {
			d.line("ack", at(ack), y+20, at(ack), y+28, "")
		}
	}
	markerY := func(i int) float64 { return top - 8 - markerRadius - float64(levels[i])*(2*markerRadius+2) }
	for i, m := range l.Events {
		d.line("event", at(m.At), markerY(i), at(m.At), bottom, "")
	}
	for i, m := range l.Events { // after the lines, so that none crosses a number
		d.circle("marker", at(m.At), markerY(i), markerRadius, m.Text)
		d.text("number", "middle", at(m.At), markerY(i)+3.5, strconv.Itoa(i+1))
	}
	d.line("axis", spotLeft, bottom, at(l.To), bottom, "")
	step := niceStep((l.To - l.From) / 10)
	for n := int(l.From / step); float64(n)*step <= l.To; n++ {
		d.text("tick", "middle", at(float64(n)*step), bottom+15, fmt.Sprintf("%.4g s", float64(n)*step))
	}
	return d.done()
}

// stackMarkers gives each event the lowest level on which its marker overlaps no earlier one.
func stackMarkers(events []run.Mark, at func(float64) float64) (levels []int, depth int) {
	var rightmost []float64 // by level
	for _, m := range events {
		level := 0
		for level < len(rightmost) && at(m.At)-rightmost[level] < 2*markerRadius+1 {
			level++
		}
		if level == len(rightmost) {
			rightmost = append(rightmost, 0)
		}
		rightmost[level] = at(m.At)
		levels = append(levels, level)
	}
	return levels, len(rightmost)
}

// longestGap is the longest pause in acknowledgements of a partition that the lost broker led.
func longestGap(l *run.SpotLoss) (gap float64) {
	for _, p := range l.Partitions {
		gap = max(gap, p.Gap)
	}
	return gap
}
