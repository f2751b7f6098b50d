package cluster

import (
	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/sim/workload"
)

var _ workload.Inspectable = (*run)(nil)

// Running implements workload.Inspectable. It leaves out the fleet's instances, which the autoscaler may terminate.
func (r *run) Running() (list []workload.Running) {
	for _, n := range r.nodes {
		if n.up != nil && !n.gone && n.instance == nil {
			list = append(list, workload.Running{Machine: n.m, Node: n.up})
		}
	}
	return list
}

// Look implements workload.Inspectable.
func (r *run) Look(o fsck.Options) *fsck.Report { return r.look(o) }
