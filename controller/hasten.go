package controller

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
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

// forgetFormerLeader lets a leader that has restarted, or has stepped down, be replaced at once. Raft would ignore its
// request for a pre-vote until the election timeout, because the request comes while that very member is the leader.
func (c *Controller) forgetFormerLeader(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgPreVote {
		return
	}
	status := c.node.BasicStatus()
	if m.GetFrom() == status.Lead && m.GetTerm() > status.GetTerm() {
		c.replaceLeader(status.Lead, "it has restarted or stepped down")
	}
}

// vacancy is a leader that is presumed dead, or that no longer leads.
type vacancy struct {
	leader uint64 // 0 if there is none
	since  uint64 // in ticks
}

// campaignTicks is how long each voter's turn lasts. Their ticks are not aligned, so turns of one tick would overlap
// and split the vote.
const campaignTicks = 2

// replaceLeader begins an election without its timeout. Like hasten it disturbs nobody: a majority must have forgotten
// the leader too, and otherwise that leader's next message makes this member follow it again.
func (c *Controller) replaceLeader(leader uint64, reason string) {
	c.elections.reason = reason
	_ = c.node.ForgetLeader() // a follower always accepts it
	c.vacancy = vacancy{leader, c.ticks}
	c.campaignInTurn()
}

// campaignInTurn lets the voters that a vacancy has left campaign one after the other, for one election timeout.
func (c *Controller) campaignInTurn() {
	status := c.node.BasicStatus()
	elapsed := c.ticks - c.vacancy.since
	if status.Lead != 0 || elapsed > electionTicks {
		c.vacancy = vacancy{}
	}
	if c.vacancy.leader == 0 || status.RaftState == raft.StateCandidate {
		return
	}
	voters := slices.Sorted(slices.Values(c.st.conf.GetVoters()))
	voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == c.vacancy.leader })
	if len(voters) > 0 && voters[elapsed/campaignTicks%uint64(len(voters))] == c.member {
		_ = c.node.Campaign() // the election timeout is the fallback
	}
}
