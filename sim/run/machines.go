package run

import (
	"github.com/weirmq/weir/sim/workload"
)

// weirRuns tells whether a machine of a run is one that runs weir, and no client's.
func weirRuns(r *workload.Result, machine string) bool {
	c := r.Settings.Cluster
	if c == nil {
		return machine == workload.NodeMachine
	}
	for i := range c.Nodes {
		if c.Nodes[i].Name == machine {
			return true
		}
	}
	return false
}
