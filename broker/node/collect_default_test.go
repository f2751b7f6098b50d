package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
)

// Periodic tasks without an interval would keep simulated time from passing, and the node from serving.
func TestANodeWithoutACollectionIntervalServes(t *testing.T) {
	r := groupRig(t, func(c *node.Config) { c.Collect = broker.Collect{} })
	require.NoError(t, r.stop())
}
