package cluster

import (
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/spec"
	"github.com/weirmq/weir/sim/workload"
)

// WorkMetadataReads counts the linearizable reads of the metadata that were judged.
const WorkMetadataReads = "linearizable metadata reads judged"

// brokers yields the brokers that are up.
func (r *run) brokers(yield func(workload.RunningBroker) bool) {
	r.newest(r.leasesNested)
	for _, n := range r.nodes {
		if n.up == nil || !n.Broker || n.up.Broker() == nil {
			continue
		}
		if !yield(workload.RunningBroker{Broker: n.up.Broker(), Machine: n.Name, Confirms: n.confirmsOwnership()}) {
			return
		}
	}
}

// confirmsOwnership reports whether the node's broker would pass its checks of ownership (rule 28). One that holds the
// lease of a fenced epoch may or may not, since some of those checks ask the controllers or the store.
func (n *node) confirmsOwnership() bool {
	epoch, leased := n.up.Lease()
	return leased && n.staleLease == nil && epoch != n.fencedEarly && n.up.Broker().Log().Err() == nil
}

// onMetadataRead holds a node's linearizable read to what any node had applied when it began.
func (r *run) onMetadataRead(m *sim.Machine) (end func(index uint64)) {
	n := r.on(m)
	if n == nil || n.up == nil || r.closing {
		return nil
	}
	var told spec.Metadata
	r.newest(func(s *metadata.State) { told.Apply(int64(r.w.Now()), appliedIndex(s)) })
	began, up := int64(r.w.Now())+1, n.up
	return func(index uint64) {
		seen := int64(index)
		up.Metadata().Read(func(s *metadata.State) { seen = min(seen, appliedIndex(s)) })
		r.work.Add(WorkMetadataReads, 1)
		if v := told.Read(began, seen); v != nil {
			r.crowd.Fail("online:State", "on %s: %w", n.Name, v)
		}
	}
}

func appliedIndex(s *metadata.State) int64 {
	index, _ := s.Index()
	return int64(index)
}
