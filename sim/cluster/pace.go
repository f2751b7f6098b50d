package cluster

import (
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/workload"
)

// pace holds back the strikes at leaders while the cluster does not serve. Strikes that come by the clock alone keep
// it down for a whole storm, and then meet no acknowledgement, no transaction and no broker that has been replaced.
type pace struct {
	// Since the last strike.
	acknowledgements int
	served           map[int32]bool // partitions of the judged topic
}

func (p *pace) acked(op *check.Op) {
	p.acknowledgements++
	if op.Topic != workload.Topic {
		return
	}
	if p.served == nil {
		p.served = map[int32]bool{}
	}
	p.served[op.Index] = true
}

// admits reports whether a strike takes place, and if so starts to count again. least is ClusterSettings.Pace.
func (p *pace) admits(s *workload.Strike, least int) bool {
	// These are drawn so seldom that a kill or a pause would nearly always have taken their turn.
	isRare := s.Kind == workload.StrikeSplit || s.Kind == workload.StrikeRot || s.Kind == workload.StrikeRefuse
	if least == 0 || len(s.Nodes) > 0 || isRare {
		return true
	}
	hitsCoordinator := s.Topic != "" // that comes only once in a storm
	if !hitsCoordinator && (p.acknowledgements < least || !p.served[s.Partition]) {
		return false
	}
	*p = pace{}
	return true
}
