package session

import (
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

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

// Quorum describes the controllers. A standalone server is a quorum of one.
func (m *Member) Quorum(sc *host.Scope) (Quorum, error) { return m.quorum(sc, m.Meta, m.NodeID) }

func (standalone) quorum(_ *host.Scope, meta metadata.Service, self int32) (Quorum, error) {
	q := Quorum{Leader: self}
	meta.Read(func(s *metadata.State) { q.Committed, q.Term = s.Index() })
	q.Members = []QuorumMember{{ID: self, Voter: true, Applied: int64(q.Committed)}}
	return q, nil
}

func (c clustered) quorum(sc *host.Scope, _ metadata.Service, _ int32) (Quorum, error) {
	return c.DescribeQuorum(sc)
}
