package group

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// newAsker returns a coordinator that stores generations with their members.
func newAsker(t *testing.T, change func(*Config)) *asker {
	a, cfg := &asker{t: t, now: Now{1, 1}}, DefaultConfig()
	cfg.InitialDelay = 0
	change(&cfg)
	a.c, _ = NewCoordinator(a.now, cfg, NewStore(), nil)
	return a
}

// A join adds a member and assigns partitions to it in one record, so both count against the limit.
func TestNoHeartbeatWritesARecordAboveTheLimit(t *testing.T) {
	rack := strings.Repeat("r", 8000)
	for _, join := range []Event{
		ConsumerHeartbeat{MemberID: "a", Rack: rack, RebalanceTimeout: time.Minute, Topics: []string{"t"}, Owned: ofT()},
		ShareHeartbeat{MemberID: "a", Rack: rack, Topics: []string{"t"}},
	} {
		written := 0
		for limit := 8000; limit < 24_000; limit += 100 {
			a := newAsker(t, func(cfg *Config) { cfg.MaxRecordBytes = limit })
			a.c.SetCatalog(NewCatalog([]Topic{{"t", idT, 200}}, nil))
			a.step("g", join)
			for _, record := range a.log {
				require.LessOrEqual(t, len(record), limit, "%T", join)
				written++
			}
		}
		require.Positive(t, written)
	}
}

func TestARebalanceThatFoundNoRoomStillEndsOnTime(t *testing.T) {
	a := newAsker(t, func(cfg *Config) { cfg.MaxState = 4000 })
	first, second := heavy("a", 2000), heavy("b", 2500)
	first.SessionTimeout, first.RebalanceTimeout, second.RebalanceTimeout = time.Minute, 10*time.Second, time.Minute
	a.step("g", first)
	a.step("g", Sync{MemberID: "a", Generation: 1})
	a.pass(20 * time.Second) // the timer of the sync phase has fired
	a.step("g", second)
	first.MemberID = "a"
	a.step("g", first)
	require.Equal(t, NotAvailable, a.answer.(JoinResult).Kind)

	a.pass(first.RebalanceTimeout - 1)
	require.Equal(t, PreparingRebalance, a.c.List()[0].State)
	a.pass(1)
	require.Equal(t, Empty, a.c.List()[0].State)
}
