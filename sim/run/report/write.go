package report

import (
	_ "embed" // the template and its style
	"fmt"
	"html/template"
	"io"
	"strings"

	"github.com/weirmq/weir/sim/timeline"
)

//go:embed report.html.tmpl
var page string

//go:embed style.css
var style string

// Write renders the report.
func Write(w io.Writer, e *Evidence) error {
	past, err := parseRecorded(recordedJSON)
	if err != nil {
		return err
	}
	t, err := template.New("report").Funcs(functions()).Funcs(firstScreen(past)).Parse(page)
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
func functions() template.FuncMap {
	return template.FuncMap{
		"style":    func() template.CSS { return template.CSS(style) },
		"markdown": markdown,
		"count":    func(n int) string { return count(n) },
		"count64":  func(n uint64) string { return count(n) },
		"short":    short, "seconds": seconds, "plural": plural, "commit": shortCommit,
		"join": func(list []string) string { return strings.Join(list, ", ") },

		"verdict": judge, "failedSeeds": failedSeeds, "survivors": survivors, "unmet": unmet,
		"commits": commits, "notCovered": notCovered, "sweeps": ranSweeps, "probes": probes,
		"faultRows": faultRows, "firedKinds": firedKinds, "caught": caught, "mutantReplay": mutantReplay,
		"workRows": workRows, "windowRows": windowRows, "hitWindows": hitWindows,
		"outcome": outcome, "modelClaims": modelClaims, "longestGap": longestGap,

		"chartAssets":  func() template.HTML { return template.HTML(timeline.Assets()) },
		"spotTimeline": spotLossFigure, "timeline": ratesFigure, "latencyPlot": latencyPlot, "picture": picture,
	}
}

// firstScreen is what the templates call for the promises, the groups of claims and the recorded results.
func firstScreen(past *recorded) template.FuncMap {
	return template.FuncMap{
		"promises": func() []promise { return promises },
		"quick":    isQuick, "groups": assessGroups, "seedsLine": seedsLine,
		"headlines":    func(e *Evidence) []string { return headlines(e, past) },
		"recorded":     func() *recorded { return past },
		"fewSeedsNote": fewSeedsNote, "beyondPromisesNote": beyondPromisesNote,
		"realBugsNote": func() string { return realBugsNote(past) },
		"guardsNote":   func() string { return guardsNote }, "guardTable": guardTable,
	}
}

// picture puts Porcupine's page into a frame.
func picture(page string) template.HTML { return template.HTML(timeline.PictureFrame(page)) }
