package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
)

// TestWhoeverLoadsMetadataGetsTheSameSnapshot, as long as the log has what follows it.
func TestWhoeverLoadsMetadataGetsTheSameSnapshot(t *testing.T) {
	g := newGroup(t, 3)
	id := g.leader(t)
	c := g.members[id]
	load := func(base uint64) (index uint64) {
		require.NoError(t, g.w.Do(g.w.Machine(g.names[id]), func(host.Host, *host.Scope) error {
			a, err := api.DecodeFollowed(c.part(0, 0, base))
			index = a.Part.Index
			return err
		}))
		return index
	}
	require.NoError(t, g.propose(id, initCluster()))
	first := load(0)
	require.Positive(t, first)
	require.NoError(t, g.propose(id, register(1)))
	require.Equal(t, first, load(0))
	require.Equal(t, first, load(first))
	require.Greater(t, load(first+1), first)
	require.NoError(t, g.w.Close())
}
