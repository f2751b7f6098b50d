package queueing_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/sim"
)

func TestANewLeaderRefusesTheReceiptOfAMessageWhoseMoveHadBegun(t *testing.T) {
	stalls := true
	world := sim.Config{OnWindow: func(_ *sim.Machine, name string) time.Duration {
		if stalls && name == string(window.QueueMoveDue) {
			return time.Hour
		}
		return 0
	}}
	q := testrig.QueuesOn(testrig.NewClusterWith(t, 1, testrig.Options{World: world}))
	q.Queue.Rules.LateExtensions = true
	dead := bus.Queue{Name: "dead"}
	q.Declare(dead.Name, nil)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: dead.Name, MaxReceives: 1} })
	q.SendBodies("a")
	last := q.Receive(1, 0, "a")[0]
	q.Receive(1, 0) // begins the move
	stalls = false
	q.Kill(q.Via)
	q.Revive(q.Via)

	require.ErrorIs(t, q.Hide(last, time.Hour), bus.ErrNotInFlight)
	require.ErrorIs(t, q.Settle(bus.Ack{Receipt: last.Receipt, Accept: true})[0], bus.ErrNotInFlight)
	q.Receive(1, 0)
	require.Equal(t, []string{"a"}, testrig.BodiesOf(q.ReceiveFrom(dead, 10, time.Hour, time.Minute)))
	q.Accept(last) // without effect
}
