package cluster

import (
	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/spec"
)

// WorkMetadataReads counts the linearizable reads of the metadata that were judged.
const WorkMetadataReads = "linearizable metadata reads judged"

// serving yields the brokers that would confirm their ownership of a partition (rule 28). It leaves out one whose
// clock has prolonged its lease past its fencing. The history has the fetches that such a broker does answer.
func (r *run) serving(yield func(string, *broker.Broker) bool) {
	r.newest(r.leasesNested)
	for _, n := range r.nodes {
		if n.up == nil || !n.Broker || n.staleLease != nil {
			continue
		}
		epoch, leased := n.up.Lease()
		if epoch == n.fencedEarly { // it would ask the controllers or the store first
			continue
		}
		if b := n.up.Broker(); leased && b != nil && b.Log().Err() == nil && !yield(n.Name, b) {
			return
		}
	}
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
