package timeline

import (
	"bytes"
	"compress/gzip"
	_ "embed" // the assets
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

var (
	//go:embed assets/chart.css
	chartStyle string
	//go:embed assets/dom.js
	domScript string
	//go:embed assets/styles.js
	stylesScript string
	//go:embed assets/plot.js
	plotScript string
	//go:embed assets/inspector.js
	inspectorScript string
	//go:embed assets/viewer.js
	viewerScript string
)

// Assets returns the style and the script that draw every Figure of a document. They belong in its head.
func Assets() string {
	script := domScript + stylesScript + plotScript + inspectorScript + viewerScript
	return "<style>\n" + chartStyle + "</style>\n<script type=\"module\">\n" + script + "</script>\n"
}

// Figure returns the HTML element of a chart.
func (c *Chart) Figure() string {
	c.sort()
	data, err := json.Marshal(c)
	if err != nil {
		panic(fmt.Sprintf("timeline: a chart has only numbers and strings, but JSON refuses it: %v", err))
	}
	return `<figure class="timeline" data-chart="` + pack(data) + `"><noscript>The chart needs JavaScript.</noscript>` +
		"</figure>\n"
}

// pack returns data in a form that unpack in assets/dom.js reads, and that needs no escaping.
func pack(data []byte) string {
	var packed bytes.Buffer
	compressor := gzip.NewWriter(&packed)
	_, _ = compressor.Write(data) // a buffer takes everything
	_ = compressor.Close()
	return base64.StdEncoding.EncodeToString(packed.Bytes())
}

// figureWithin returns a Figure of at most limit bytes, and a sentence about what it has left out, if anything. It
// drops items from the chart, beginning with those that are furthest from the end of the focus.
func (c *Chart) figureWithin(limit int) (figure, omission string) {
	center := c.Whole.From
	if c.Focus != nil {
		center = c.Focus.To
	}
	total := len(c.distances(center))
	for figure = c.Figure(); len(figure) > limit; figure = c.Figure() {
		distances := c.distances(center)
		if len(distances) == 0 {
			return "", "The chart is left out, because even its lanes alone are too large for this page."
		}
		// Items differ in size, so aim a little lower, or the loop would take many small steps.
		kept := int(0.85 * float64(len(distances)) * float64(limit) / float64(len(figure)))
		reach := distances[kept]
		c.keepWithin(center, reach)
		omission = fmt.Sprintf("To limit the page's size, the chart leaves out %d of its %d items. It is complete from "+
			"%s to %s.", total-len(c.distances(center)), total,
			Seconds(max(c.Whole.From, center-reach)), Seconds(min(c.Whole.To, center+reach)))
	}
	return figure, omission
}

// distances returns how far each item and each point is from a time, in ascending order.
func (c *Chart) distances(center time.Duration) (list []time.Duration) {
	for _, l := range c.Lanes {
		for i := range l.Items {
			list = append(list, l.Items[i].distanceTo(center))
		}
		if l.Level == nil {
			continue
		}
		for _, p := range l.Level.Points {
			list = append(list, (p.At - center).Abs())
		}
	}
	slices.Sort(list)
	return list
}

// distanceTo puts the involved items nearest, so that they are the last to be left out.
func (i *Item) distanceTo(t time.Duration) time.Duration {
	if i.Role == Involved {
		return -1
	}
	return max(0, i.From-t, t-i.end())
}

func (c *Chart) keepWithin(center, reach time.Duration) {
	for _, l := range c.Lanes {
		l.Items = slices.DeleteFunc(l.Items, func(i Item) bool { return i.distanceTo(center) >= reach })
		if l.Level == nil {
			continue
		}
		l.Level.Points = slices.DeleteFunc(l.Level.Points, func(p Point) bool { return (p.At - center).Abs() >= reach })
		if n := len(l.Level.Points); n > 0 && center+reach < c.Whole.To {
			l.Level.Points[n-1].Value = 0 // or the last value would seem to hold until the end of the run
		}
	}
}
