package controller

import (
	"slices"

	"go.etcd.io/raft/v3"
)

// hasten has the members of a cluster that was down elect a leader at once, one of them after the other, not when an
// election timeout is over. It disturbs nobody: a voter that hears a leader ignores the question whether it would
// vote (Raft's pre-vote), and who asks goes on to follow.
func (c *Controller) hasten() {
	status := c.node.BasicStatus()
	if c.ticks > electionTicks || status.Lead != 0 || status.RaftState == raft.StateCandidate {
		return
	}
	voters := slices.Sorted(slices.Values(c.st.conf.GetVoters()))
	if len(voters) > 0 && voters[c.ticks%uint64(len(voters))] == c.member {
		if err := c.node.Campaign(); err != nil {
			c.h.Log().Debug("could not start an election yet", "error", err.Error())
		}
	}
}
