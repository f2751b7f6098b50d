package run

import (
	"github.com/weirmq/weir/internal/shell"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/seedpage"
	"github.com/weirmq/weir/sim/workload"
)

// savedPage returns the page of a run whose plan is saved in planFile. Only a plan can repeat the run of a plan.
func savedPage(r *workload.Result, planFile string) *timeline.Page {
	run := Result{Seed: r.Seed, Settings: &r.Settings}
	if r.Recording != nil && r.Recording.IsReplay {
		run.File = shell.Quote(planFile)
	}
	return seedpage.New(r, run.Replay())
}
