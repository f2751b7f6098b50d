package broker

import (
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
)

// QuorumDescriber is a Cluster that can describe its controllers, which the DescribeQuorum API needs.
type QuorumDescriber interface {
	// DescribeQuorum blocks until the controller leader has responded or sc ends.
	DescribeQuorum(sc *host.Scope) (Quorum, error)
}

// Quorum is the state of the controllers' Raft group.
type Quorum struct {
	Leader          int32  // node id
	Term, Committed uint64 // the leader's term and applied index
	Members         []QuorumMember
}

// QuorumMember is one controller.
type QuorumMember struct {
	ID      int32  // node id
	Address string // host:port of its cluster listener
	Voter   bool   // false for a learner
	Applied int64  // its applied index, or -1 if it did not respond
}

func (c sessionCluster) DescribeQuorum(sc *host.Scope) (session.Quorum, error) {
	describer, ok := c.Cluster.(QuorumDescriber)
	if !ok {
		return session.Quorum{}, session.ErrNoQuorumStatus
	}
	q, err := describer.DescribeQuorum(sc)
	out := session.Quorum{Leader: q.Leader, Term: q.Term, Committed: q.Committed}
	for _, m := range q.Members {
		out.Members = append(out.Members, session.QuorumMember(m))
	}
	return out, err
}
