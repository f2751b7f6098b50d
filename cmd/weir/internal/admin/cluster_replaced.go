package admin

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/controller/health"
)

// causeReplacedController is a problem that only `weir cluster status` can see.
const causeReplacedController health.Cause = "replaced_controller"

// mergeReplacedControllers gives one row to a node that came back with an empty data directory. Raft knows it as two
// members until an operator removes the lost one, so the problem says that. The error is nil if there is no such node.
func (s *clusterStatus) mergeReplacedControllers() (unfinished error) {
	nodes := slices.Clone(s.Nodes) // problems point into s.Nodes
	for _, lost := range s.Nodes {
		successor := slices.IndexFunc(nodes, func(n NodeView) bool { return n.Node == lost.Node && n.Answers })
		if lost.Raft == "" || lost.Answers || successor < 0 {
			continue
		}
		if n := &nodes[successor]; lost.Epoch != nil && n.Epoch == nil { // its broker has not registered again
			merged := lost
			merged.Address, merged.Raft, merged.Answers = n.Address, n.Raft, true
			merged.Term, merged.Applied, merged.MaxLevel = n.Term, n.Applied, n.MaxLevel
			*n = merged
		}
		nodes = slices.DeleteFunc(nodes, func(n NodeView) bool { return n == lost })
		s.Problems = slices.DeleteFunc(s.Problems, func(p clusterProblem) bool {
			return p.Cause == health.Unreachable && p.Node != nil && *p.Node == lost.Node
		})
		s.Problems = append(s.Problems, clusterProblem{&lost.Node, health.Problem{
			Cause: causeReplacedController,
			Message: fmt.Sprintf("its previous controller at %s is still a Raft %s and does not respond; if that data "+
				"directory is lost for good, run `weir cluster remove %d` with this command's connection flags",
				lost.Address, lost.Raft, lost.Node),
		}})
		unfinished = fmt.Errorf("the replacement of controller %d is not finished", lost.Node)
	}
	s.Nodes = nodes
	return unfinished
}
