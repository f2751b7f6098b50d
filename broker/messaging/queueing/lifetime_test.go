package queueing_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

func TestRenewedLeasesOutliveTheirLeader(t *testing.T) {
	q := testrig.NewQueueCluster(t, 3)
	q.Declare(testrig.Topic, nil)
	q.SendBodies("accepted", "rejected", "released")
	held := q.Receive(3, bus.RenewedLease, "accepted", "rejected", "released")
	leases := testrig.Get(q, func(c bus.Client, _ *host.Scope) (bus.Leases, error) {
		leases := c.NewLeases()
		leases.Hold(q.Queue, held)
		return leases, nil
	})
	q.Pass(bus.RenewedLease)
	q.MoveTo(q.Via)
	q.Pass(2 * bus.RenewedLease)
	q.Receive(3, time.Minute)
	require.NoError(t, q.Try(func(_ bus.Client, sc *host.Scope) error {
		leases.Settle(q.Queue, bus.Ack{Receipt: held[0].Receipt, Accept: true})
		leases.Settle(q.Queue, bus.Ack{Receipt: held[1].Receipt, Reject: true})
		leases.ReleaseAll()
		return leases.Flush(sc)
	}))
	q.Receive(3, time.Minute, "released")
}

func TestAReturnOfUnknownOutcomeFailsNoAcknowledgement(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Declare(testrig.Topic, nil)
	q.SendBodies("returned", "accepted")
	held := q.Receive(2, bus.RenewedLease, "returned", "accepted")
	q.World.Block(q.Via.Machine.Name(), q.Owner().Machine.Name())
	q.World.After(host.Time(7*time.Second), q.World.Heal) // longer than one attempt
	require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error {
		leases := c.NewLeases()
		leases.Settle(q.Queue,
			bus.Ack{Receipt: held[0].Receipt, Return: true}, bus.Ack{Receipt: held[1].Receipt, Accept: true})
		return leases.Flush(sc)
	}))
	q.Pass(bus.RenewedLease)
	q.Receive(2, time.Minute, "returned")
}

func TestATemporaryQueueEndsWithItsLastConsumerOnAnyLeader(t *testing.T) {
	q := testrig.NewQueueCluster(t, 3)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.Lifetime.AutoDelete = true })
	use := func(action queuedef.Action, consumer int64) int {
		return testrig.Get(q, func(c bus.Client, sc *host.Scope) (int, error) {
			return c.Use(sc, q.Queue, bus.Use{Action: action, Consumer: consumer})
		})
	}
	describe := func(c bus.Client, sc *host.Scope) error { return testrig.ErrorOf(c.Describe(sc, testrig.Topic)) }
	q.Pass(2 * bus.RenewedLease)
	require.Equal(t, 1, use(queuedef.Subscribe, 1))
	require.Equal(t, 2, use(queuedef.Subscribe, 2))
	q.MoveTo(q.Via)
	require.Zero(t, use(queuedef.Unsubscribe, 1), "the new leader has yet to hear of the other")
	for range 5 {
		q.Pass(bus.RenewEvery)
		require.Equal(t, 1, use(queuedef.Renew, 2))
	}
	q.MoveTo(q.Other(q.Via)) // and the consumer vanishes
	q.Pass(bus.RenewedLease / 2)
	require.NoError(t, q.Try(describe))
	q.Pass(bus.RenewedLease)
	require.ErrorIs(t, q.Try(describe), bus.ErrNotFound)
}
