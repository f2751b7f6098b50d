package lease_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/lease"
	"github.com/weirmq/weir/internal/host"
)

// defaultLeader has led two brokers since the time 0, with a lease of 3 s and so a read lease of 200 ms.
func defaultLeader(t *testing.T) (_ *lease.Grants, first, second lease.Epoch) {
	t.Helper()
	var cfg lease.Config
	require.NoError(t, cfg.Fill())
	first, second = lease.Epoch{Broker: 1, Epoch: 1}, lease.Epoch{Broker: 2, Epoch: 2}
	g := lease.NewGrants(cfg)
	g.Lead(0, []lease.Epoch{first, second})
	return g, first, second
}

func renew(g *lease.Grants, e lease.Epoch, now host.Time) {
	g.Ask(e, uint64(now))
	g.Done(g.Begin(), now)
}

// refuse reports whether a refusal of an epoch's port decides its fence.
func refuse(g *lease.Grants, e lease.Epoch, now host.Time) bool {
	g.Refused(e, now)
	return slices.Contains(g.Due(now), e) && g.DecidedEarly(e)
}

func TestARefusalWaitsForTheReadLease(t *testing.T) {
	g, first, _ := defaultLeader(t)
	renew(g, first, ms(500))
	require.False(t, refuse(g, first, ms(700)))
	require.Empty(t, g.Due(ms(720)), "the refusal was not kept")
	require.True(t, refuse(g, first, ms(720)))
}

func TestAHeartbeatOutweighsARefusal(t *testing.T) {
	g, first, _ := defaultLeader(t)
	g.Ask(first, 1)
	require.False(t, refuse(g, first, ms(1000)))
}

func TestAFlappingPortCausesOneFailoverInFiveMinutes(t *testing.T) {
	g, live, _ := defaultLeader(t)
	failovers := 0
	for at := ms(1000); at < ms(550_000); at += ms(1000) {
		renew(g, live, at)
		if refuse(g, live, at+ms(500)) {
			failovers++
			g.FenceApplied(live.Broker, 0, at+ms(500))
			g.Gone(live)
			live.Epoch += 10
			g.Born(live, at+ms(500))
		}
	}
	require.Equal(t, 2, failovers)
}

func TestThePauseBetweenEarlyFencesFollowsTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		before func(g *lease.Grants, e lease.Epoch)
		fenced bool
	}{
		"a fence that this member applied as a follower": {
			func(g *lease.Grants, e lease.Epoch) { g.FenceApplied(e.Broker, time.Second, 0) }, false},
		"a fence from a clock that is ahead": {
			func(g *lease.Grants, e lease.Epoch) { g.FenceApplied(e.Broker, -time.Hour, ms(-400_000)) }, true},
		"an old fence in a replayed log": {
			func(g *lease.Grants, e lease.Epoch) { g.FenceApplied(e.Broker, time.Hour, 0) }, true},
		"a fence of another broker": {
			func(g *lease.Grants, e lease.Epoch) { g.FenceApplied(e.Broker+1, 0, 0) }, true},
		"a decision that was never committed": {
			func(g *lease.Grants, e lease.Epoch) { require.True(t, refuse(g, e, ms(500))) }, true},
	} {
		g, e, _ := defaultLeader(t)
		c.before(g, e)
		g.Deposed()
		g.Lead(ms(1000), []lease.Epoch{e})
		require.Equal(t, c.fenced, refuse(g, e, ms(2000)), name)
	}
}

func TestTheReadLeaseCountsFromTheSendingOfAHeartbeat(t *testing.T) {
	var cfg lease.Config
	require.NoError(t, cfg.Fill())
	wall := func(at host.Time) time.Time { return time.Unix(0, int64(at)) }
	h := lease.NewHolder(cfg)
	number := h.Send(ms(1000), wall(ms(1000)))
	require.False(t, h.HeldForReads(ms(1000), wall(ms(1000))), "before the grant")
	h.Granted(number)
	for at, want := range map[host.Time]bool{ms(10): true, ms(1199): true, ms(1200): false} {
		require.Equal(t, want, h.HeldForReads(at, wall(at)), "at %v", at)
	}
	require.False(t, h.HeldForReads(ms(1100), wall(ms(1300))), "the machine has stood still")
	h.Fenced()
	require.False(t, h.HeldForReads(ms(10), wall(ms(10))))
}
