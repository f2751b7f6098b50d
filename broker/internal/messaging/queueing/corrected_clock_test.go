package queueing_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/testrig"
	"github.com/weirmq/weir/host"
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
				q.Pass(2 * time.Minute)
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
