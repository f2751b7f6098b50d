package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
)

// A member with a new address may be needed to elect the leader that can record it.
func TestAFollowerLearnsTheNewAddressOnlyOfAMember(t *testing.T) {
	g := newGroup(t, 1)
	t.Cleanup(func() { require.NoError(t, g.w.Close()) })
	leader, follower := g.leader(t), g.ids[0]
	if follower == leader {
		follower = g.ids[1]
	}
	const stranger = 77
	c := g.members[follower]
	require.NoError(t, g.w.Do(g.w.Machine(g.names[follower]), func(_ host.Host, sc *host.Scope) error {
		for _, id := range []uint64{leader, stranger} {
			_, err := c.serveJoin(sc, api.JoinRequest{Member: api.Member{ID: id, Addr: "moved:7"}}.Encode())
			require.ErrorIs(t, err, ErrNotLeader)
		}
		require.Equal(t, "moved:7", c.addrOf(leader))
		require.Empty(t, c.addrOf(stranger))
		return nil
	}))
}
