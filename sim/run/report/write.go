package report

import (
	_ "embed" // the template and its style
	"fmt"
	"html"
	"html/template"
	"io"
	"strings"

	"github.com/weirmq/weir/sim/run"
)

//go:embed report.html.tmpl
var page string

//go:embed style.css
var style string

// Write renders the report.
func Write(w io.Writer, e *Evidence) error {
	t, err := template.New("report").Funcs(functions(e)).Parse(page)
	if err == nil {
		t, err = t.Parse(jepsenPage)
	}
	if err != nil {
		return fmt.Errorf("parse the report's template: %w", err)
	}
	if err := t.Execute(w, e); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return nil
}

// functions are what the template may call.
func functions(e *Evidence) template.FuncMap {
	return template.FuncMap{
		"style":    func() template.CSS { return template.CSS(style) },
		"markdown": markdown,
		"count":    func(n int) string { return count(n) },
		"count64":  func(n uint64) string { return count(n) },
		"short":    short, "seconds": seconds, "commit": shortCommit, "oracles": oracles,
		"faultRows": func() []faultRow { return faultRows(e) },
		"real":      realCell, "sim": simCell,
		"places": func() *placeList { return places(e) }, "held": func() []heldRow { return held(e) },
		"faultBars": faultBars, "detectBars": detectBars, "timeline": timeline,
		"latencyPlot": latencyPlot,
		"opsChart": func(s *run.SweepFile) template.HTML {
			return histogram("client operations per seed", "operations", s.PerSeed.Ops)
		},
		"speedChart": func(s *run.SweepFile) template.HTML {
			return histogram("simulation speed per seed", "times real time", s.PerSeed.Ratio)
		},
		"seedsChart": func(m *run.MutantsFile) template.HTML {
			return histogram("seeds needed to detect a mutant", "seeds", seedsNeeded(m))
		},
		"picture": picture, "verdict": verdict, "commits": func() []ofCommit { return commits(e) },
		"missing":  missing,
		"storyEnd": storyEnd, "outcome": outcome, "claims": claims,
		"join":     func(list []string) string { return strings.Join(list, ", ") },
		"demanded": demanded, "realTally": func() string { return realTally(e) },
	}
}

// porcupine's page measures its texts when it draws, and a browser lays out no frame that is out of sight: all widths
// would be 0. So it draws when it is seen first.
const (
	drawnAtOnce  = "\n      render(data)\n"
	drawnIfShown = `
      new IntersectionObserver((seen, watch) => {
        if (seen.some((s) => s.isIntersecting)) {
          watch.disconnect()
          render(data)
        }
      }).observe(document.documentElement)
`
)

// picture puts a page into a frame of its own that may run its script and reach nothing else.
func picture(page string) template.HTML {
	page = strings.Replace(page, drawnAtOnce, drawnIfShown, 1)
	return template.HTML(`<iframe sandbox="allow-scripts" loading="lazy" title="Porcupine visualization" srcdoc="` +
		html.EscapeString(page) + `"></iframe>`)
}

// faultRow is one kind of fault where it was, or can be, carried out.
type faultRow struct {
	run.FaultRow
	Sim, Real *run.FaultRow // what was counted; nil = nothing was measured there
	CanReal   bool
	OnlyReal  bool
	What      string // it does; "" = the documents were not found
}

func seedsNeeded(m *run.MutantsFile) []int {
	var list []int
	for _, row := range m.Mutants {
		for _, f := range row.Starts {
			if f.Found {
				list = append(list, f.Tried)
			}
		}
	}
	return list
}
