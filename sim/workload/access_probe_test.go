package workload

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/check"
)

func TestACreatedTopicCountsOnlyAgainstTheRequestThatCreatesIt(t *testing.T) {
	decisions := []check.Decision{{API: "DescribeCluster"}, {API: "Metadata create"}}
	markApplied(decisions, "Metadata create")
	require.Equal(t, []check.Decision{{API: "DescribeCluster"}, {API: "Metadata create", Applied: true}}, decisions)
}
