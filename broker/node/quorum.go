package node

import (
	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/host"
)

// DescribeQuorum implements broker.Cluster.
func (m *member) DescribeQuorum(sc *host.Scope) (broker.Quorum, error) {
	leader, err := m.client.LeaderStatus(sc)
	if err != nil {
		return broker.Quorum{}, err
	}
	q := broker.Quorum{
		Leader: leader.Self.Node, Term: leader.Leader.Term, Committed: leader.Applied,
		Members: make([]broker.QuorumMember, len(leader.Members)),
	}
	followers := host.NewGroup(m.h, sc)
	for i, c := range leader.Members {
		q.Members[i] = broker.QuorumMember{ID: c.Node, Address: c.Addr, Voter: c.Voter, Applied: -1}
		if c.ID == leader.Self.ID {
			q.Members[i].Applied = int64(leader.Applied)
			continue
		}
		followers.Go("node.quorum", func(sc *host.Scope) error {
			if status, err := m.client.StatusOf(sc, c.Addr); err == nil && status.Self.ID == c.ID {
				q.Members[i].Applied = int64(min(status.Applied, leader.Applied)) // it was asked after the leader
			}
			return nil
		})
	}
	return q, followers.Wait()
}
