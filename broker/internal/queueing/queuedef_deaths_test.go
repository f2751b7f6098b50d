package queueing

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyARejectionOpensADeadLetterCycle(t *testing.T) {
	deaths := withDeath(nil, Death{Queue: "work", Reason: reasonRejected})
	deaths = withDeath(deaths, Death{Queue: "wait", Reason: "expired", Time: 1})
	require.False(t, closesCycle(deaths, "work"))
	require.True(t, closesCycle(deaths, "wait"))
	deaths = withDeath(deaths, Death{Queue: "work", Reason: reasonRejected, Time: 2})
	require.False(t, closesCycle(deaths, "wait"))
	require.Equal(t, []Death{
		{Queue: "work", Reason: reasonRejected, Count: 2, First: true}, {Queue: "wait", Reason: "expired", Count: 1, Time: 1},
	}, deaths)
}
