package weirtest

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/weirtest/internal/trial"
)

// faultReach adds up which parts of a test the faults of its passed seeds have reached.
type faultReach struct {
	seeds, faults, instanceFaults int
	// The requests of all seeds: in Setup, in Run, and in the part of Run that faults could hit.
	setup, run, exposed int
	leastExposed        int   // of any seed
	outlasting          int   // seeds whose faults ended at the Timeout
	triggers            []int // the requests that have set off a fault in any seed
}

func (r *faultReach) add(o *trial.Outcome) {
	if r.seeds == 0 || o.ExposedRequests < r.leastExposed {
		r.leastExposed = o.ExposedRequests
	}
	r.seeds++
	r.instanceFaults += o.InstanceFaults
	r.setup += o.SetupRequests
	r.run += o.Requests
	r.exposed += o.ExposedRequests
	if o.HasOutlastedFaults {
		r.outlasting++
	}
	for _, e := range o.Timeline {
		if e.Fault > 0 {
			r.faults++
			r.triggers = append(r.triggers, e.Request)
		}
	}
}

// String says which parts of the test have passed without meeting a fault.
func (r *faultReach) String() string {
	text := fmt.Sprintf("%s passed with %s.", counted(r.seeds, "seed"), counted(r.faults, "fault"))
	if r.faults == 0 {
		return text + " No part of the test had a fault."
	}
	if r.instanceFaults > 0 {
		text += fmt.Sprintf(" Of those, %d hit the application's instances.", r.instanceFaults)
	}
	percent := func(requests int) float64 { return 100 * float64(requests) / float64(r.setup+r.run) }
	text += fmt.Sprintf(" None could happen in Setup (%.0f%% of the requests), nor after the faults had ended (%.0f%%).",
		percent(r.setup), percent(r.run-r.exposed))
	if r.outlasting > 0 {
		text += fmt.Sprintf(" In %s they ended at the Timeout, before Heal; raise it to have faults in the rest.",
			counted(r.outlasting, "seed"))
	}
	first, last := r.longestQuietStretch()
	if first > last {
		return text + fmt.Sprintf(" Each of the first %d requests of Run set off a fault in some seed.", r.leastExposed)
	}
	return text + fmt.Sprintf(" Among the first %d requests of Run, the longest stretch that set off no fault in any "+
		"seed is from request %d to %d.", r.leastExposed, first, last)
}

// longestQuietStretch looks only at the requests that every seed has come to. Later ones are mostly retries.
func (r *faultReach) longestQuietStretch() (first, last int) {
	first = 1
	previous := 0
	for _, trigger := range append(slices.Sorted(slices.Values(r.triggers)), r.leastExposed+1) {
		trigger = min(trigger, r.leastExposed+1)
		if trigger-previous-1 > last-first+1 {
			first, last = previous+1, trigger-1
		}
		previous = trigger
	}
	return first, last
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
