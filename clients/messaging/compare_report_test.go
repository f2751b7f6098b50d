//go:build integration && kafka

package messaging

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/weirmq/weir/internal/harness/loadgen"
	"github.com/weirmq/weir/internal/harness/mems3"
)

const medianLatency, tailLatency = "One send, median ms", "One send, p99 ms"

// comparison is the outcome of make compare.
type comparison struct {
	rows     []*row
	warnings []string
}

type row struct {
	protocol, peer, name string
	cells                [len(contenders)]runs
}

// runs has the figure of each run that succeeded.
type runs []float64

func (r *row) add(b *testing.B, contender int, figure float64, unit string) {
	if figure == 0 {
		b.Error("no message was completed; raise -window")
	}
	if !b.Failed() {
		r.cells[contender] = append(r.cells[contender], figure)
		b.ReportMetric(figure, unit)
	}
}

func (r runs) median() float64 {
	return loadgen.Median(r, func(figure float64) float64 { return figure })
}

func (r runs) String() string {
	if len(r) == 0 {
		return "failed"
	}
	text := fmt.Sprintf("%s (%s–%s)",
		loadgen.Number(r.median()), loadgen.Number(slices.Min(r)), loadgen.Number(slices.Max(r)))
	if len(r) < *compareRounds {
		text += fmt.Sprintf(", %d failed", *compareRounds-len(r))
	}
	return text
}

func (r *row) ratio(contender int) string {
	own, peer := r.cells[contender], r.cells[peerIndex]
	if len(own) == 0 || len(peer) == 0 {
		return ""
	}
	return loadgen.Number(own.median()/peer.median()) + "×"
}

func (c *comparison) write(dir string) error {
	return errors.Join(os.MkdirAll(dir, 0o755),
		os.WriteFile(filepath.Join(dir, "compare.md"), []byte(c.markdown()), 0o644),
		os.WriteFile(filepath.Join(dir, "compare.svg"), []byte(c.svg()), 0o644))
}

func (c *comparison) markdown() string {
	var out strings.Builder
	out.WriteString(loadgen.Header(slices.Concat(
		[]string{"Protocol (peer)", "Measure"}, contenders[:], []string{"Volume ÷ peer", "Object ÷ peer"})...))
	for i, r := range c.rows {
		label := ""
		if i == 0 || c.rows[i-1].protocol != r.protocol {
			label = fmt.Sprintf("%s (%s)", r.protocol, r.peer)
		}
		out.WriteString(loadgen.Row(label, r.name, r.cells[volumeIndex].String(), r.cells[objectIndex].String(),
			r.cells[peerIndex].String(), r.ratio(volumeIndex), r.ratio(objectIndex)))
	}
	fmt.Fprintf(&out, "\nMedians and ranges of %d alternating runs of %v on %d processors, with messages of 1 KiB.\n"+
		"The object WAL's store delays each request by %v, and its budget is the default. A JVM warms up for %v.\n",
		*compareRounds, *window, runtime.NumCPU(), mems3.Constant().FirstByte, *warmUp)
	for _, warning := range c.warnings {
		fmt.Fprintf(&out, "\n%s\n", warning)
	}
	return out.String()
}

const panelWidth, panelHeight, labelWidth, barWidth = 480, 88, 190, 210

// svg has a line for each load, with the protocol's median latency beside the last. Each panel has its own scale.
func (c *comparison) svg() string {
	var panels strings.Builder
	top := 30
	for _, r := range c.rows {
		switch r.name {
		case tailLatency:
		case medianLatency:
			r.draw(&panels, panelWidth, top-panelHeight)
		default:
			r.draw(&panels, 0, top)
			top += panelHeight
		}
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"
font-family="sans-serif" font-size="12"><title>weir beside its peers: medians and ranges</title>
<rect width="100%%" height="100%%" fill="white"/><g font-size="14"><text x="10" y="20">Throughput: more is better</text>
<text x="%d" y="20">Latency: less is better</text></g>
%s</svg>
`, 2*panelWidth, top, panelWidth+10, &panels)
}

func (r *row) draw(out *strings.Builder, left, top int) {
	fmt.Fprintf(out, `<g transform="translate(%d %d)"><text x="%d" y="16" font-weight="bold">%s: %s</text>`,
		left+labelWidth, top, 10-labelWidth, r.protocol, r.name)
	labels, colours := contenders, [...]string{"#1f5fa8", "#7fb2e5", "#aaaaaa"}
	labels[peerIndex] = r.peer
	for i, cell := range r.cells {
		y := 32 + 18*i
		fmt.Fprintf(out, `<text x="-6" y="%d" text-anchor="end">%s</text>`, y+4, labels[i])
		if len(cell) == 0 {
			fmt.Fprintf(out, `<text y="%d">failed</text>`, y+4)
			continue
		}
		scale := barWidth / slices.Max(slices.Concat(r.cells[:]...))
		low, high := scale*slices.Min(cell), scale*slices.Max(cell)
		fmt.Fprintf(out, `<rect y="%d" width="%.1f" height="14" fill="%s"/>`, y-7, scale*cell.median(), colours[i])
		fmt.Fprintf(out, `<path d="M%.1f %dH%.1f" stroke="black"/><text x="%.1f" y="%d">%s</text>`,
			low, y, high, high+6, y+4, loadgen.Number(cell.median()))
	}
	out.WriteString("</g>\n")
}
