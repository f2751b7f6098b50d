package session

import (
	"errors"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// Quorum mirrors broker.Quorum, which documents it.
type Quorum struct {
	Leader          int32
	Term, Committed uint64
	Members         []QuorumMember
}

// QuorumMember mirrors broker.QuorumMember, which documents it.
type QuorumMember struct {
	ID      int32
	Address string
	Voter   bool
	Applied int64
}

// ErrNoQuorumStatus is returned by a Cluster that cannot describe its controllers.
var ErrNoQuorumStatus = errors.New("this broker cannot describe the controller quorum")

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
