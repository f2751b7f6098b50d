package benchtable

import (
	"fmt"
	"html"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

const (
	chartColumns = 2
	panelWidth   = 540
	panelHeight  = 104
	labelWidth   = 210
	barWidth     = 240
	barPitch     = 18
)

// Chart returns an SVG image with a panel for the first row of each case that has a peer. Each has its own scale.
func (p *Part) Chart() string {
	rows := slices.DeleteFunc(slices.Clone(p.Rows), func(r Row) bool { return r.Peer.Planned == 0 })
	rows = slices.CompactFunc(rows, func(a, b Row) bool { return a.Case == b.Case })
	var panels strings.Builder
	for i, r := range rows {
		fmt.Fprintf(&panels, "<g transform=\"translate(%d %d)\">%s</g>\n",
			i%chartColumns*panelWidth+labelWidth, i/chartColumns*panelHeight, r.panel())
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"
font-family="sans-serif" font-size="12"><title>weir beside its peers: medians and ranges</title>
<rect width="100%%" height="100%%" fill="white"/>
%s</svg>
`, chartColumns*panelWidth, (len(rows)+chartColumns-1)/chartColumns*panelHeight, &panels)
}

func (r Row) panel() string {
	better := "more"
	if r.LessIsBetter {
		better = "less"
	}
	var out strings.Builder
	fmt.Fprintf(&out, `<text x="%d" y="16" font-weight="bold">%s</text><text x="%[1]d" y="32">%[3]s: %s is better</text>`,
		10-labelWidth, html.EscapeString(r.Case), html.EscapeString(r.Measure), better)
	scale := 0.0
	if longest := slices.Max(slices.Concat([]float64{0}, r.Volume.Runs, r.Object.Runs, r.Peer.Runs)); longest > 0 {
		scale = barWidth / longest
	}
	y := 30
	bar := func(label, colour string, c Cell) {
		if c.Planned == 0 {
			return
		}
		y += barPitch
		fmt.Fprintf(&out, `<text x="-6" y="%d" text-anchor="end">%s</text>`, y+4, html.EscapeString(label))
		if len(c.Runs) == 0 {
			fmt.Fprintf(&out, `<text y="%d">failed</text>`, y+4)
			return
		}
		low, high := scale*slices.Min(c.Runs), scale*slices.Max(c.Runs)
		fmt.Fprintf(&out, `<rect y="%d" width="%.1f" height="14" fill="%s"/>`, y-7, scale*c.Median(), colour)
		fmt.Fprintf(&out, `<path d="M%.1f %dH%.1f" stroke="black"/><text x="%.1f" y="%d">%s</text>`,
			low, y, high, high+6, y+4, loadgen.Number(c.Median()))
	}
	bar("weir, volume WAL", "#1f5fa8", r.Volume)
	bar("weir, object WAL", "#7fb2e5", r.Object)
	bar(r.PeerName, "#aaaaaa", r.Peer)
	return out.String()
}
