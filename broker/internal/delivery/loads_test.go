package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestALoadIsRefusedOnlyBehindItsOwnRetry(t *testing.T) {
	first := queueCommand{kind: kindQueueLoad, group: QueueGroup{Name: "g"}, leaderEpoch: 3, sequence: 7}
	late := first.takeLoadAttempt()
	require.Zero(t, first.sequence, "the log does not store the number")
	var loads recentLoads
	at := func(d time.Duration) host.Time { return host.Time(d) }
	require.True(t, loads.admit(late.key, 8, at(time.Second)))
	require.False(t, loads.admit(late.key, late.number, at(2*time.Second)))
	require.False(t, loads.admit(late.key, late.number, at(loadMemory+time.Second)))
	require.True(t, loads.admit(late.key, 0, at(loadMemory+time.Second)), "below feature level 8")
	successor := late.key
	successor.leaderEpoch++
	require.True(t, loads.admit(successor, 1, at(loadMemory+time.Second)))
	require.True(t, loads.admit(successor, 2, at(3*loadMemory)))
	require.NotContains(t, loads.previous, late.key)
}
