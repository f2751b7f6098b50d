package weirtest

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/apppage"
	"github.com/weirmq/weir/weirtest/internal/appcluster"
	"github.com/weirmq/weir/weirtest/internal/bridge"
	"github.com/weirmq/weir/weirtest/internal/trial"
)

// pageRecorder keeps what the page of a run needs. Every run has one, because on stock Go a failure may not come again.
type pageRecorder struct {
	run      *appRun
	tap      *apppage.Tap
	observer *appcluster.Observer
}

func newPageRecorder(r *appRun) *pageRecorder {
	p := &pageRecorder{run: r, observer: r.cluster.NewObserver()}
	p.tap = apppage.NewTap(p.now)
	p.tap.OnAssignment = r.note
	return p
}

func (p *pageRecorder) now() time.Duration { return time.Since(p.run.began) }

// watch returns the run's own Watcher of a connection behind that of the page.
func (p *pageRecorder) watch(link *bridge.Link) bridge.Watcher {
	broker := strings.TrimSuffix(link.Peer().Name(), appcluster.Domain)
	isKafka := strings.HasSuffix(link.Addr(), ":"+appcluster.KafkaPort)
	return p.tap.Watch(link.Client().Name(), broker, isKafka, p.run.watch(link))
}

// look is called between the steps of the world.
func (p *pageRecorder) look() { p.observer.Look(p.now()) }

// draw returns nil for a run that has passed.
func (p *pageRecorder) draw() *timeline.Page {
	if !p.run.hasFailed.Load() {
		return nil
	}
	return apppage.Draw("simulated time", p.tap, &p.observer.Recording, p.observer.Appends)
}

// writePage writes the page of a failed run, and returns a line that names it.
func (a *appTest) writePage(o *trial.Outcome) string {
	run := apppage.Run{
		Title: fmt.Sprintf("%s, seed %d", a.t.Name(), o.Seed), Message: o.Failure.Text, Output: printedOutput(o),
		Facts:  []string{fmt.Sprintf("brokers: %d", a.app.Brokers), fmt.Sprintf("faults in this run: %d", len(o.Fired()))},
		Replay: a.replayCommand(o.Spec),
	}
	hasFailed := false
	for _, e := range o.Timeline {
		if !hasFailed {
			run.FailedAt = e.At
		}
		event := apppage.Event{At: e.At, Kind: apppage.ClientNote, Source: e.Source, Text: e.Text}
		switch {
		case e.Source == "FAILURE" && !hasFailed:
			hasFailed = true
			continue
		case e.Fault > 0:
			event.Kind = apppage.Fault
		case e.Source == clusterSource:
			event.Kind = apppage.ClusterNote
		}
		run.Events = append(run.Events, event)
	}
	page := apppage.Explain(o.Page, run)
	if o.Omitted > 0 {
		page.Limits = append(page.Limits, fmt.Sprintf("The first %d log lines are left out.", o.Omitted))
	}
	return page.WriteTemp()
}
