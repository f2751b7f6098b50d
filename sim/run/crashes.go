package run

import (
	"slices"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim/workload"
)

// isCrash reports whether a summary counts a fault under "crashes", and so not among the other faults.
func (f Fired) isCrash() bool {
	return f.Fault == fault.Crash.String() || f.Fault == fault.CrashLoop.String()
}

// crashSites returns one site for every crash that was injected. A run lists only those at an I/O call of its choice.
func crashSites(r *workload.Result) []string {
	sites := slices.Clone(r.Crashes)
	for _, hit := range r.Aimed {
		if hit.Aim.Fault == workload.AimCrash {
			sites = append(sites, "the protocol window "+hit.Aim.Window)
		}
	}
	injected := 0
	for _, f := range r.Fired {
		if f.Fault == fault.Crash || f.Fault == fault.CrashLoop {
			injected += int(f.Count)
		}
	}
	for len(sites) < injected {
		sites = append(sites, "a later start of a crash loop")
	}
	return sites
}
