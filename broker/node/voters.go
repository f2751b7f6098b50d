package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
)

const votersInterval = time.Second

// watchVoters warns each time the number of voters becomes even, and at a start if it is. It runs until sc ends.
func (n *Node) watchVoters(sc *host.Scope) {
	reported := 0
	for n.h.Sleep(sc, votersInterval) == nil {
		members := n.controller.Members()
		voters := len(members)
		changing := slices.ContainsFunc(members, func(m api.Member) bool { return !m.Voter })
		included := slices.ContainsFunc(members, func(m api.Member) bool { return m.ID == n.controller.Member() })
		if changing || !included || voters == reported {
			continue
		}
		reported = voters
		if voters%2 == 0 {
			n.h.Log().Warn(fmt.Sprintf("the cluster has an even number of voters: %d tolerate no more failures than %d; "+
				"add a controller, or, while all are up, stop one with SIGTERM and run "+
				"weir cluster remove NODE; start nodes that only add capacity "+
				"with --roles broker", voters, voters-1), "voters", voters, "quorum", voters/2+1)
		}
	}
}
