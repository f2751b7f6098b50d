package lease_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/lease"
	"github.com/weirmq/weir/host"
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

func TestARefusalWaitsForTheReadLease(t *testing.T) {
	g, first, _ := defaultLeader(t)
	renew(g, first, ms(500))
	g.Refused(first)
	require.Empty(t, g.Due(ms(700)))
	require.Equal(t, []lease.Epoch{first}, g.Due(ms(720)))
	require.True(t, g.DecidedEarly(first))
}

func TestAHeartbeatOutweighsARefusal(t *testing.T) {
	g, first, _ := defaultLeader(t)
	g.Refused(first)
	g.Ask(first, 1)
	require.Empty(t, g.Due(ms(3000)))
}

func TestEarlyFencesAreALeaseApart(t *testing.T) {
	g, first, second := defaultLeader(t)
	g.Refused(first)
	g.Refused(second)
	require.Equal(t, []lease.Epoch{first}, g.Due(ms(1000)))
	require.Empty(t, g.Due(ms(3000)))
	require.Equal(t, []lease.Epoch{second}, g.Due(ms(3200)), "its lease has run out")
	require.False(t, g.DecidedEarly(second))
}

func TestAFlappingPortCausesOneFailoverInFiveMinutes(t *testing.T) {
	g, live, _ := defaultLeader(t)
	failovers := 0
	for at := ms(1000); at < ms(550_000); at += ms(1000) {
		renew(g, live, at)
		g.Refused(live)
		g.Due(at + ms(500))
		if g.DecidedEarly(live) {
			failovers++
			g.Gone(live)
			live.Epoch += 10
			g.Born(live, at+ms(500))
		}
	}
	require.Equal(t, 2, failovers)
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
