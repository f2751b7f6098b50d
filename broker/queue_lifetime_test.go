package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/host"
)

func TestRenewedLeasesOutliveTheirLeader(t *testing.T) {
	q := newQueues(t, 3)
	q.declare(wireTopic, nil)
	q.sendBodies("accepted", "rejected", "released")
	held := q.receive(3, bus.RenewedLease, "accepted", "rejected", "released")
	leases := get(q, func(c bus.Client, _ *host.Scope) (bus.Leases, error) {
		leases := c.NewLeases()
		leases.Hold(q.queue, held)
		return leases, nil
	})
	q.pass(bus.RenewedLease)
	q.moveTo(q.via)
	q.pass(2 * bus.RenewedLease)
	q.receive(3, time.Minute)
	require.NoError(t, q.try(func(_ bus.Client, sc *host.Scope) error {
		leases.Settle(q.queue, bus.Ack{Receipt: held[0].Receipt, Accept: true})
		leases.Settle(q.queue, bus.Ack{Receipt: held[1].Receipt, Reject: true})
		leases.ReleaseAll()
		return leases.Flush(sc)
	}))
	q.receive(3, time.Minute, "released")
}

func TestAReturnOfUnknownOutcomeFailsNoAcknowledgement(t *testing.T) {
	q := newQueues(t, 2)
	q.declare(wireTopic, nil)
	q.sendBodies("returned", "accepted")
	held := q.receive(2, bus.RenewedLease, "returned", "accepted")
	q.w.Block(q.via.m.Name(), q.owner().m.Name())
	q.w.After(host.Time(7*time.Second), q.w.Heal) // longer than one attempt
	require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error {
		leases := c.NewLeases()
		leases.Settle(q.queue,
			bus.Ack{Receipt: held[0].Receipt, Return: true}, bus.Ack{Receipt: held[1].Receipt, Accept: true})
		return leases.Flush(sc)
	}))
	q.pass(bus.RenewedLease)
	q.receive(2, time.Minute, "returned")
}

func TestATemporaryQueueEndsWithItsLastConsumerOnAnyLeader(t *testing.T) {
	q := newQueues(t, 3)
	q.declare(wireTopic, func(s *bus.Settings) { s.Lifetime.AutoDelete = true })
	use := func(action queuedef.Action, consumer int64) int {
		return get(q, func(c bus.Client, sc *host.Scope) (int, error) {
			return c.Use(sc, q.queue, bus.Use{Action: action, Consumer: consumer})
		})
	}
	describe := func(c bus.Client, sc *host.Scope) error { return errorOf(c.Describe(sc, wireTopic)) }
	q.pass(2 * bus.RenewedLease)
	require.Equal(t, 1, use(queuedef.Subscribe, 1))
	require.Equal(t, 2, use(queuedef.Subscribe, 2))
	q.moveTo(q.via)
	require.Zero(t, use(queuedef.Unsubscribe, 1), "the new leader has yet to hear of the other")
	for range 5 {
		q.pass(bus.RenewEvery)
		require.Equal(t, 1, use(queuedef.Renew, 2))
	}
	q.moveTo(q.other(q.via)) // and the consumer vanishes
	q.pass(bus.RenewedLease / 2)
	require.NoError(t, q.try(describe))
	q.pass(bus.RenewedLease)
	require.ErrorIs(t, q.try(describe), bus.ErrNotFound)
}
