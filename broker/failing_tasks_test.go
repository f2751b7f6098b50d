package broker_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// awaitFailing waits until q.via reports that a task keeps failing, or no longer does. It gives up before a report
// would end by itself.
func (q *queues) awaitFailing(task failing.Task, want bool) {
	q.t.Helper()
	for limit := q.w.Now().Add(100 * time.Second); ; q.pass(time.Second) {
		var tasks []failing.Task
		require.NoError(q.t, q.w.Do(q.via.m, func(h host.Host, _ *host.Scope) error {
			tasks = failing.Of(h.Log()).Failing()
			return nil
		}))
		if slices.Contains(tasks, task) == want {
			return
		}
		require.Less(q.t, q.w.Now(), limit, "%s should be failing: %v", task.Name, want)
	}
}

func TestAShareGroupWithoutItsStateIsReported(t *testing.T) {
	q := newQueues(t, 1)
	q.via.onPropose = func(cmd *metadatapb.Command) error {
		if cmd.GetCreateTopic().GetName() == delivery.StateTopic {
			return host.ErrTimeout
		}
		return nil
	}
	q.do(q.via, func(c *wire) {
		id := c.topic(wireTopic, 1)
		c.startGroupCoordinator()
		ask[kmsg.Response](c, &kmsg.ShareFetchRequest{
			Version: 1, GroupID: new("g"), MemberID: new("m"), MaxWaitMillis: 500, MaxBytes: 1 << 20, MaxRecords: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
		})
	})
	q.awaitFailing(failing.ShareState, true)
	q.via.onPropose = nil
	q.awaitFailing(failing.ShareState, false)
}

func TestAnMQTTDisconnectThatCannotBeStoredIsReported(t *testing.T) {
	g := newGuarded(t, metadata.LevelNewest)
	g.play(func(s scene) {
		var devices []mqttDevice
		for _, id := range numbered(8) { // the other broker stores some of their sessions
			devices = append(devices, s.device(mqttPort, id, ""))
		}
		s.wait(time.Second)
		g.w.Partition([]string{g.via.m.Name()}, []string{g.other(g.via).m.Name()})
		for _, d := range devices {
			d.close()
		}
	})
	g.awaitFailing(failing.MQTTSessions, true)
	g.w.Heal()
	g.awaitFailing(failing.MQTTSessions, false)
}

func TestAnExclusiveQueueThatCannotBeDeletedIsReported(t *testing.T) {
	for name, late := range map[string]bool{"created in time": false, "created after its connection": true} {
		t.Run(name, func(t *testing.T) {
			q := newAMQP(t, 1)
			var delayed *metadatapb.CreateTopic
			q.via.onPropose = func(cmd *metadatapb.Command) error {
				if late && cmd.GetCreateTopic().GetName() == "mine" {
					delayed = cmd.GetCreateTopic()
					return host.ErrTimeout
				}
				if cmd.GetMarkDeleting() != nil {
					return host.ErrTimeout
				}
				return nil
			}
			q.do(q.via, func(c *wire) {
				k := c.amqp()
				k.post(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "mine", Exclusive: true})
				k.next()
				k.close()
			})
			if late {
				q.pass(time.Minute)
				late = false
				require.Zero(t, q.propose(q.via, delayed).GetRefusal())
			}
			q.awaitFailing(failing.ExclusiveQueue, true)
			q.via.onPropose = nil
			q.awaitFailing(failing.ExclusiveQueue, false)
		})
	}
}
