package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestWhichBrokersAreFixed(t *testing.T) {
	const joined, instance = FirstAssignedNodeID, FirstAssignedNodeID + 1
	w := newElasticWorld(t)
	w.broker(1, 1)
	w.ok(&metadatapb.AssignNodeId{Nonce: uid(8)})
	w.ok(&metadatapb.AssignNodeId{Nonce: uid(9), Instance: "i-1"})
	require.True(t, IsFixed(w.s, 1))
	require.True(t, IsFixed(w.s, joined), "broker 1 must not be the only one")
	require.False(t, IsFixed(w.s, instance))
	w.broker(2, 2)
	require.False(t, IsFixed(w.s, joined))
}
