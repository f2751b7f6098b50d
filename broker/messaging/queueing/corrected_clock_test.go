package queueing_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

func TestACorrectedClockNeitherProlongsNorShortensALeaseOrADelay(t *testing.T) {
	const wait = 3 * time.Minute
	sendDelayed := func(q *testrig.QueueCluster) { q.Send(bus.Message{Body: []byte("a"), Delay: new(wait)}) }
	hides := map[string]func(q *testrig.QueueCluster){
		"a lease": func(q *testrig.QueueCluster) {
			q.Declare(testrig.Topic, nil)
			q.SendBodies("a")
			q.Receive(1, wait, "a")
		},
		"a delay": func(q *testrig.QueueCluster) {
			q.Declare(testrig.Topic, nil)
			sendDelayed(q)
		},
		"the delay of a FIFO queue": func(q *testrig.QueueCluster) {
			q.Declare(testrig.Topic, func(s *bus.Settings) {
				s.FIFO = true
				s.Delay = wait
			})
			q.Send(bus.Message{Key: []byte("k"), DedupID: "1", Body: []byte("a")})
		},
		"a delay in a plain topic": func(q *testrig.QueueCluster) {
			q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(testrig.Topic, 1) })
			sendDelayed(q)
		},
	}
	for name, hide := range hides {
		for correction, restart := range map[string]bool{" in one process": false, " across a restart": true} {
			t.Run(name+correction, func(t *testing.T) {
				q := testrig.NewQueueCluster(t, 1)
				q.Via.Machine.SetWall(24 * time.Hour)
				q.Pass(5 * time.Second) // the step has ended the broker's lease
				hide(q)
				q.Receive(1, wait)
				q.Via.Machine.SetWall(0)
				if restart {
					q.RestartAll()
				}
				q.Receive(1, wait)
				q.Pass(wait - 30*time.Second)
				q.Receive(1, wait)
				q.Pass(wait)
				q.Receive(1, wait, "a")
			})
		}
	}
}

func TestACorrectedClockKeepsAGroupOnlyWhileItIsRenewed(t *testing.T) {
	const keep = 3 * time.Minute
	for name, restart := range map[string]bool{"the same process": false, "a restart": true} {
		t.Run(name, func(t *testing.T) {
			q := testrig.NewQueueCluster(t, 1)
			q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(testrig.Topic, 1) })
			create := func(name string) error {
				return q.Try(func(c bus.Client, sc *host.Scope) error {
					return c.CreateGroup(sc, bus.Queue{Name: testrig.Topic, Group: name}, keep)
				})
			}
			purge := func(name string) error { // its write fails without the group
				return q.Try(func(c bus.Client, sc *host.Scope) error {
					return c.Purge(sc, bus.Queue{Name: testrig.Topic, Group: name})
				})
			}
			q.Via.Machine.SetWall(24 * time.Hour)
			q.Pass(5 * time.Second) // the step has ended the broker's lease
			require.NoError(t, create("left"))
			require.NoError(t, create("renewed"))
			q.Via.Machine.SetWall(0)
			if restart {
				q.RestartAll()
			}
			q.Pass(keep - 10*time.Second)
			require.NoError(t, purge("left"))
			require.NoError(t, create("renewed"))
			q.Pass(keep - 10*time.Second)
			require.ErrorIs(t, purge("left"), bus.ErrNotFound)
			require.NoError(t, purge("renewed"))
		})
	}
}

// timeUntilDelivery returns how long the next message takes, or an hour.
func timeUntilDelivery(q *testrig.QueueCluster) time.Duration {
	began := q.World.Now()
	for q.World.Now().Sub(began) < time.Hour && len(q.ReceiveFrom(q.Queue, 1, time.Hour, 0)) == 0 {
		q.Pass(2 * time.Second)
	}
	return q.World.Now().Sub(began)
}

func TestAClockThatIsWrongForAMomentChangesNoLease(t *testing.T) {
	for _, step := range []time.Duration{8 * time.Minute, -8 * time.Minute} {
		q := testrig.NewQueueCluster(t, 1)
		q.Declare(testrig.Topic, nil)
		q.SendBodies("a")
		q.Receive(1, 10*time.Minute, "a")
		q.Via.Machine.SetWall(step)
		q.Pass(5 * time.Second)
		q.Receive(1, time.Minute)
		q.Via.Machine.SetWall(0)
		q.Pass(5 * time.Second)
		require.InDelta(t, 590, timeUntilDelivery(q).Seconds(), 5, "a step of %v", step)
	}
}

// The sender's clock sets when the message is due, and that of the delay topic's leader its timestamp.
func TestADelaySurvivesTheCorrectionOfAnyOneClock(t *testing.T) {
	const delay = 3 * time.Minute
	for wrong := range 3 {
		for _, ahead := range []time.Duration{2 * time.Minute, 24 * time.Hour} {
			q := testrig.NewQueueCluster(t, 3)
			q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(testrig.Topic, 1) })
			q.Send(bus.Message{Body: []byte("creates the delay topic"), Delay: new(time.Second)})
			timeUntilDelivery(q)
			q.Nodes[wrong].Machine.SetWall(ahead)
			q.Pass(5 * time.Second)
			q.Send(bus.Message{Body: []byte("a"), Delay: new(delay)})
			q.Nodes[wrong].Machine.SetWall(0)
			took := timeUntilDelivery(q)
			require.Greater(t, took, delay-5*time.Second, "broker %d, %v ahead", wrong+1, ahead)
			require.Less(t, took, 3*delay, "broker %d, %v ahead", wrong+1, ahead)
		}
	}
}
