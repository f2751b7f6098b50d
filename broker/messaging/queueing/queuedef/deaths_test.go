package queuedef

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyARejectionOpensADeadLetterCycle(t *testing.T) {
	deaths := WithDeath(nil, Death{Queue: "work", Reason: ReasonRejected})
	deaths = WithDeath(deaths, Death{Queue: "wait", Reason: "expired", Time: 1})
	require.False(t, ClosesCycle(deaths, "work"))
	require.True(t, ClosesCycle(deaths, "wait"))
	deaths = WithDeath(deaths, Death{Queue: "work", Reason: ReasonRejected, Time: 2})
	require.False(t, ClosesCycle(deaths, "wait"))
	require.Equal(t, []Death{
		{Queue: "work", Reason: ReasonRejected, Count: 2, First: true}, {Queue: "wait", Reason: "expired", Count: 1, Time: 1},
	}, deaths)
}
