package failoverhint

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

const second = host.Time(time.Second)

// brokers numbers them from 1. Each letter says that one is live, fenced or deregistered.
func brokers(states string) (list []metadata.Broker) {
	for i, state := range states {
		list = append(list, metadata.Broker{ID: int32(i + 1), Live: state == 'L', Deregistered: state == 'D'})
	}
	return list
}

func TestOnlyTheFenceOfALiveBrokerIsAFailover(t *testing.T) {
	var tracker Tracker
	require.Nil(t, tracker.Observe(0, brokers("LLF")), "fenced before this broker started")
	require.Nil(t, tracker.Observe(0, brokers("LDF")), "drained")
	failover := tracker.Observe(second, brokers("FDF"))
	require.Equal(t, []Loss{{Broker: 1, At: second}}, failover.Lost)
	require.Same(t, failover, tracker.Observe(2*second, brokers("FDF")))
	require.True(t, failover.Current(60*second))
	require.False(t, failover.Current(61*second))
}

func TestRoundsWaitForLeadersAndForEachOther(t *testing.T) {
	var tracker Tracker
	tracker.Observe(0, brokers("LLLLL"))
	for _, step := range []struct {
		what        string
		at          host.Time
		brokers     string
		led, begins bool
		retryAt     host.Time
		lost        int
	}{
		{what: "no leaders yet", at: 10, brokers: "LLLLF", retryAt: 13, lost: 1},
		{what: "new leaders", at: 11, brokers: "LLLLF", led: true, begins: true, lost: 1},
		{what: "no second round", at: 11, brokers: "LLLLF", led: true, lost: 1},
		{what: "another loss, too soon", at: 12, brokers: "LLLFF", led: true, retryAt: 13, lost: 2},
		{what: "a third loss does not extend the wait", at: 14, brokers: "LLFFF", retryAt: 15, lost: 3},
		{what: "the leaders are overdue", at: 15, brokers: "LLFFF", begins: true, lost: 3},
		{what: "old losses have expired", at: 700, brokers: "LFFFF", led: true, begins: true, lost: 1},
	} {
		failover := tracker.Observe(step.at*second, brokers(step.brokers))
		begins, retryAt := tracker.BeginRound(step.at*second, step.led)
		require.Len(t, failover.Lost, step.lost, step.what)
		require.Equal(t, step.begins, begins, step.what)
		require.Equal(t, step.retryAt*second, retryAt, step.what)
	}
}
