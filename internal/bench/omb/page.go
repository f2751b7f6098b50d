package omb

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

//go:embed page.html
var pageSource string

// The plot area within a chart's view box, which page.html shares.
const plotLeft, plotRight, plotTop, plotBottom = 56, 470, 10, 200

type point struct{ x, y float64 }

// series is a line of a chart. Its class selects the colour.
type series struct {
	Class  string
	Points string // in the view box, set by layOut
	values []point
}

type axisTick struct {
	At    float64
	Label string
}

type chart struct {
	Title, XTitle string
	Series        []series
	X, Y          []axisTick
}

// WriteHTML writes the report as a page that loads nothing and runs no script.
func (r *Report) WriteHTML(w io.Writer) error {
	t, err := template.New("page").Funcs(template.FuncMap{"colour": colour}).Parse(pageSource)
	if err != nil {
		return err
	}
	return t.Execute(w, struct {
		*Report
		Charts []chart
	}{r, r.charts()})
}

func colour(cluster int) string { return "c" + strconv.Itoa(cluster%6) }

// typicalRound returns the round with the median p99 publish latency.
func (c ClusterReport) typicalRound() loadgen.Result {
	byP99 := func(a, b loadgen.Result) int { return cmp.Compare(a.Publish.P99, b.Publish.P99) }
	return slices.SortedFunc(slices.Values(c.Rounds), byP99)[len(c.Rounds)/2]
}

func (r *Report) charts() []chart {
	lines := func(values func(loadgen.Result) []point) (all []series) {
		for i, c := range r.Clusters {
			all = append(all, series{Class: colour(i), values: values(c.typicalRound())})
		}
		return all
	}
	overTime := func(value func(loadgen.Sample) float64) []series {
		return lines(func(res loadgen.Result) (points []point) {
			for _, s := range res.Samples {
				points = append(points, point{s.Second, value(s)})
			}
			return points
		})
	}
	published := overTime(func(s loadgen.Sample) float64 { return s.PublishRate })
	if targets := overTime(func(s loadgen.Sample) float64 { return s.TargetRate }); len(targets) > 0 {
		published = append(published, series{Class: "target", values: targets[0].values})
	}
	return []chart{
		percentileChart("Publish latency, ms", lines(func(res loadgen.Result) []point { return nines(res.Publish) })),
		percentileChart("End-to-end latency, ms", lines(func(res loadgen.Result) []point { return nines(res.EndToEnd) })),
		timeChart("Publish latency p99, ms", measured(overTime(func(s loadgen.Sample) float64 { return s.PublishP99 }))),
		timeChart("End-to-end latency p99, ms", measured(overTime(func(s loadgen.Sample) float64 { return s.EndToEndP99 }))),
		timeChart("Published, records/s (dashed: target)", published),
		timeChart("Consumed, records/s", overTime(func(s loadgen.Sample) float64 { return s.ConsumeRate })),
		timeChart("Backlog, records", overTime(func(s loadgen.Sample) float64 { return float64(s.Backlog) })),
		timeChart("Errors so far", overTime(func(s loadgen.Sample) float64 { return float64(s.Errors) })),
	}
}

// measured drops the intervals in which no record completed: a stall must not look like a latency of zero.
func measured(lines []series) []series {
	for i := range lines {
		lines[i].values = slices.DeleteFunc(lines[i].values, func(p point) bool { return p.y == 0 })
	}
	return lines
}

// nines places a distribution on an axis where 90% is 1, 99% is 2, and so on.
func nines(l loadgen.Latency) (points []point) {
	for _, q := range l.Curve {
		points = append(points, point{-math.Log10(1 - q.Percentile/100), q.Millis})
	}
	return points
}

func percentileChart(title string, lines []series) chart {
	c := chart{Title: title, XTitle: "Percentile", Series: lines}
	for i, label := range []string{"0", "90", "99", "99.9", "99.99", "99.999"} {
		c.X = append(c.X, axisTick{plotLeft + float64(i)/5*(plotRight-plotLeft), label})
	}
	c.layOut(5)
	return c
}

func timeChart(title string, lines []series) chart {
	c := chart{Title: title, XTitle: "Seconds, warm-up included", Series: lines}
	var limit float64
	c.X, limit = axis(c.highest().x, plotLeft, plotRight)
	c.layOut(limit)
	return c
}

func (c *chart) highest() (p point) {
	for _, s := range c.Series {
		for _, v := range s.values {
			p = point{max(p.x, v.x), max(p.y, v.y)}
		}
	}
	return p
}

// layOut sets the vertical axis and the coordinates of the lines.
func (c *chart) layOut(xLimit float64) {
	var yLimit float64
	c.Y, yLimit = axis(c.highest().y, plotBottom, plotTop)
	for i, s := range c.Series {
		var points []string
		for _, v := range s.values {
			points = append(points, fmt.Sprintf("%.1f,%.1f",
				plotLeft+v.x/xLimit*(plotRight-plotLeft), plotBottom+v.y/yLimit*(plotTop-plotBottom)))
		}
		c.Series[i].Points = strings.Join(points, " ")
	}
}

// axis returns round ticks from 0 to a limit of at least highest, placed between two coordinates.
func axis(highest, from, to float64) (ticks []axisTick, limit float64) {
	highest = cmp.Or(highest, 5)
	step := math.Pow(10, math.Floor(math.Log10(highest/6)))
	for _, factor := range []float64{2, 2.5, 2} {
		if highest > 6*step {
			step *= factor
		}
	}
	steps := math.Ceil(highest / step)
	for i := 0.0; i <= steps; i++ {
		value, suffix := i*step, ""
		if value >= 1e6 {
			value, suffix = value/1e6, "M"
		} else if value >= 1e3 {
			value, suffix = value/1e3, "k"
		}
		ticks = append(ticks, axisTick{math.Round(from + i/steps*(to-from)), fmt.Sprintf("%.4g%s", value, suffix)})
	}
	return ticks, steps * step
}
