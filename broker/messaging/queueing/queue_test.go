package queueing_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// disturbances are the ways in which a queue gets another leader epoch.
var disturbances = []struct {
	name string
	do   func(*testrig.QueueCluster)
}{
	{"move", func(q *testrig.QueueCluster) { q.MoveTo(q.Other(q.Via)) }},
	{"failover", func(q *testrig.QueueCluster) {
		q.Drive()
		q.Kill(q.Owner())
		q.AwaitAnyLeader()
	}},
	{"restart", (*testrig.QueueCluster).RestartAll},
}

func TestQueueLeasesOutliveTheirLeader(t *testing.T) {
	for _, disturbance := range disturbances {
		t.Run(disturbance.name, func(t *testing.T) {
			q := testrig.NewQueueCluster(t, 3)
			q.Declare(testrig.Topic, nil)
			sent := q.SendBodies("accepted", "held", "expires", "waits")
			first := q.Receive(2, time.Hour, "accepted", "held")
			short := q.Receive(1, 30*time.Second, "expires")[0]
			q.Accept(first[0])

			disturbance.do(q)
			require.Equal(t, bus.Stats{Visible: 1, InFlight: 2}, q.Stats())
			q.Receive(10, time.Hour, "waits")
			again := q.ReceiveFrom(q.Queue, 10, time.Hour, time.Minute)
			require.Equal(t, []string{"expires"}, testrig.BodiesOf(again))
			require.EqualValues(t, 2, again[0].Count)
			require.Equal(t, sent[2].ID, again[0].ID)
			require.Equal(t, short.FirstReceivedAt, again[0].FirstReceivedAt)
			require.InDelta(t, short.LeasedUntil+time.Hour.Milliseconds(), again[0].LeasedUntil, 1000)

			require.ErrorIs(t, q.Hide(short, 0), bus.ErrNotInFlight, "another consumer holds it")
			q.Accept(short, first[0])
			require.NoError(t, q.Hide(first[1], 0))
			require.ErrorIs(t, q.Hide(first[1], time.Minute), bus.ErrNotInFlight)
			q.Receive(10, 0, "held")
			q.Receive(10, 0, "held")
		})
	}
}

func TestASlowWriteNeitherSharesNorCountsADelivery(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.Lease = time.Second })
	q.SendBodies("a")
	q.Stats() // loads it
	id := testrig.Get(q, func(c bus.Client, sc *host.Scope) (bus.Info, error) { return c.Describe(sc, testrig.Topic) }).ID
	owner := q.Broker(q.Partition(delivery.StateTopic, int32(coordinator.KeyPartition(string(id[:]), 8))).Owner)
	q.Via = q.Other(owner)
	if q.Owner() != q.Via {
		q.MoveTo(q.Via)
		q.Stats()
	}
	q.World.Block(fmt.Sprint("b", owner.ID), fmt.Sprint("b", q.Via.ID))
	var got []bus.Delivery
	q.Poll(q.Queue, time.Minute, &got)
	q.Pass(2 * time.Second)
	q.Poll(q.Queue, time.Minute, &got)
	q.Pass(6 * time.Second)
	q.World.Heal()
	q.Until(time.Minute, "a poll returns", func() bool { return len(got) > 0 })
	require.Len(t, got, 1)
	require.EqualValues(t, 1, got[0].Count)
}

func TestARepeatedSettlementIsNotRefusedForItsOwnEffect(t *testing.T) {
	const responseLost = 1 // the odd form of fault.CallLate
	for _, c := range []struct {
		name string
		ack  bus.Ack
		want error
	}{
		{"release", bus.Ack{Hide: 0}, bus.ErrUnknownOutcome},
		{"rejection", bus.Ack{Reject: true}, bus.ErrUnknownOutcome},
		{"extension", bus.Ack{Hide: time.Hour}, nil},
		{"acceptance", bus.Ack{Accept: true}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			q := testrig.NewQueueCluster(t, 2)
			q.Declare(testrig.Topic, nil)
			q.SendBodies("a")
			c.ack.Receipt = q.Receive(1, time.Minute, "a")[0].Receipt
			var next []bus.Delivery
			q.Poll(q.Queue, time.Minute, &next) // takes the message as soon as it is released
			q.Pass(time.Second)

			q.World.Inject(fault.Step{
				At: q.World.Now(), Nth: 1, Target: "queue.settle", Kind: fault.CallLate, For: time.Second, Arg: responseLost,
			})
			require.ErrorIs(t, q.Settle(c.ack)[0], c.want)
			require.EqualValues(t, 1, q.World.Fired()[fault.CallLate].Count)
		})
	}
}

func TestQueueReceiptsMustBeOfADelivery(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare(testrig.Topic, nil)
	q.SendBodies("a", "b")
	good := q.Receive(1, time.Minute, "a")[0].Receipt
	for _, spoil := range []func(*bus.Receipt){
		func(r *bus.Receipt) { r.Topic[0]++ }, func(r *bus.Receipt) { r.Partition = 1 },
		func(r *bus.Receipt) { r.Partition = -1 }, func(r *bus.Receipt) { r.Offset = 1 },
		func(r *bus.Receipt) { r.Offset = -1 }, func(r *bus.Receipt) { r.Offset = 1<<63 - 1 },
		func(r *bus.Receipt) { r.Count = 0 }, func(r *bus.Receipt) { r.Count = 2 },
	} {
		bad := good
		spoil(&bad)
		for _, err := range q.Settle(bus.Ack{Receipt: bad, Accept: true}, bus.Ack{Receipt: bad}) {
			require.ErrorIs(t, err, bus.ErrReceipt)
		}
	}
	require.Equal(t, bus.Stats{Visible: 1, InFlight: 1}, q.Stats())
}

func TestQueueLongPollsWakeOneByOneAndFollowAMove(t *testing.T) {
	q := testrig.NewQueueCluster(t, 3)
	q.Declare(testrig.Topic, nil)
	var got []bus.Delivery
	for range 300 {
		q.Poll(q.Queue, time.Minute, &got)
	}
	q.Pass(15 * time.Second)
	require.Zero(t, q.Loaded(), "an empty queue needs no state")
	q.SendBodies("a")
	q.Until(time.Second, "a poll returns", func() bool { return len(got) == 1 })
	q.MoveTo(q.Other(q.Via))
	require.NoError(t, q.Hide(got[0], 0))
	q.SendBodies(testrig.Numbered(100)...)
	q.Until(2*time.Second, "a poll returns for each message", func() bool { return len(got) == 102 })
	require.ElementsMatch(t, append(testrig.Numbered(100), "a", "a"), testrig.BodiesOf(got))
}

func TestQueueDelaysAreNeverShort(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.Delay = 20 * time.Second })
	list := testrig.Messages("queue's", "none", "own")
	list[1].Delay, list[2].Delay = new(time.Duration(0)), new(10*time.Second)
	began := q.World.Now()
	q.Send(list...)
	require.Equal(t, bus.Stats{Visible: 1, Delayed: 2}, q.Stats())
	q.Receive(10, time.Hour, "none")
	q.RestartAll()
	for i, body := range []string{"own", "queue's"} {
		require.Equal(t, []string{body}, testrig.BodiesOf(q.ReceiveFrom(q.Queue, 10, time.Hour, time.Minute)))
		late := q.World.Now().Sub(began) - time.Duration(i+1)*10*time.Second
		require.True(t, late >= 0 && late < time.Second, "%v late", late)
	}
}

func TestQueueDelaysBeyondTheLedgerWaitInTheDelayTopic(t *testing.T) {
	const n = queue.DelayRunsMax + 500
	q := testrig.NewQueueCluster(t, 1)
	q.Declare(testrig.Topic, nil)
	sendDelayed := func() map[bus.MessageID]time.Duration {
		delays := map[bus.MessageID]time.Duration{}
		for chunk := range slices.Chunk(testrig.Messages(testrig.Numbered(n)...), 1000) {
			for i := range chunk { // neighbors differ, so that their entries do not merge
				chunk[i].Delay = new(time.Duration(21+i%2*10) * time.Second)
			}
			for i, sent := range q.Send(chunk...) {
				delays[sent.ID] = *chunk[i].Delay
			}
		}
		q.SendBodies("behind them")
		q.Accept(q.ReceiveFrom(q.Queue, 1, time.Minute, 5*time.Second)[0])
		return delays
	}
	began := q.World.Now()
	delays := sendDelayed()
	require.EqualValues(t, n, q.Stats().Delayed)
	for len(delays) > 0 {
		got := q.ReceiveFrom(q.Queue, 1000, time.Hour, 30*time.Second)
		require.NotEmpty(t, got)
		for _, d := range got {
			require.Contains(t, delays, d.ID)
			late := q.World.Now().Sub(began) - delays[d.ID]
			require.True(t, late >= 0 && late < 3*time.Second, "%v late", late)
			delete(delays, d.ID)
		}
		q.Accept(got...)
	}
	sendDelayed()
	q.Purge()
	require.Empty(t, q.Drain(time.Minute), "a purge covers the delay topic")
	require.NotZero(t, q.Partition(queuedef.DelayTopic, 4).LogStart)
}

func TestAShortPollFindsAMessageBehindDelayedOnes(t *testing.T) {
	for _, row := range []struct {
		name         string
		beyond, size int // how many delayed messages do not fit in the ledger, and their size
	}{
		{"the delay topic does not exist yet", 1, 1},
		{"they cannot all move at once", 100, 200 << 10},
	} {
		t.Run(row.name, func(t *testing.T) {
			q := testrig.NewQueueCluster(t, 1)
			q.Declare(testrig.Topic, nil)
			bodies := testrig.Numbered(queue.DelayRunsMax)
			bodies = append(bodies, slices.Repeat([]string{strings.Repeat("x", row.size)}, row.beyond)...)
			for chunk := range slices.Chunk(testrig.Messages(bodies...), 2) {
				for i := range chunk { // neighbors differ, so that their entries do not merge
					chunk[i].Delay = new(time.Duration(10+i) * time.Minute)
				}
				q.Send(chunk...)
			}
			q.SendBodies("behind them")
			q.Receive(1, time.Minute, "behind them")
		})
	}
}

func TestDeadLettersMoveWithoutAConsumer(t *testing.T) {
	for _, disturbance := range disturbances {
		t.Run(disturbance.name, func(t *testing.T) {
			q := testrig.NewQueueCluster(t, 3)
			dead := bus.Queue{Name: "dead"}
			q.Declare(dead.Name, nil)
			q.Declare(testrig.Topic, func(s *bus.Settings) {
				s.TTL, s.DeadLetter = 40*time.Second, bus.DeadLetter{Queue: dead.Name, MaxReceives: 2, Expired: true}
			})
			sent := q.SendBodies("poison", "unread")
			q.Receive(1, 0, "poison")
			last := q.Receive(1, 20*time.Second, "poison")[0]
			disturbance.do(q)
			for i, body := range []string{"poison", "unread"} {
				got := q.ReceiveFrom(dead, 1, time.Hour, time.Minute) // when they expire
				require.Equal(t, []string{body}, testrig.BodiesOf(got))
				require.Equal(t, sent[i].ID, got[0].ID)
				require.Equal(t, last.SentAt, got[0].SentAt)
				require.Equal(t, testrig.Topic, got[0].Source)
				require.GreaterOrEqual(t, got[0].FirstReceivedAt, last.LeasedUntil-100)
			}
			q.Receive(10, 0)
		})
	}
}

func TestAMessageStaysWhenItsDeadLetterQueueIsGone(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare("dead", nil)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1} })
	q.SendBodies("a")
	q.Receive(1, 0, "a")
	q.Receive(1, 0)
	require.Len(t, q.ReceiveFrom(bus.Queue{Name: "dead"}, 1, 0, 0), 1, "it is there when the receive returns")

	require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, "dead") }))
	q.SendBodies("b")
	for range 3 {
		q.Receive(1, 0, "b")
	}
	q.Declare("dead", nil)
	require.Empty(t, q.ReceiveFrom(bus.Queue{Name: "dead"}, 1, 0, time.Minute), "only a receive moves it")
	q.Receive(1, 0)
	got := q.ReceiveFrom(bus.Queue{Name: "dead"}, 1, 0, 0)
	require.Equal(t, []string{"b"}, testrig.BodiesOf(got))
	require.NotZero(t, got[0].EarlierCount)
}

func TestAnIdleQueueRemembersThatAMoveHasFailed(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Queue.Rules.LateExtensions = true
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic("small", 1, "max.message.bytes", "1000") })
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "small", MaxReceives: 1} })
	body := strings.Repeat("x", 2000)
	q.SendBodies(body)
	last := q.Receive(1, 0, body)[0]
	q.Receive(1, 0)
	require.Contains(t, q.Stalls(), "cannot move its dead letters")

	q.Pass(10 * time.Minute)
	require.ErrorIs(t, q.Hide(last, time.Hour), bus.ErrNotInFlight)
	q.Accept(last)
	q.Pass(10 * time.Minute)
	require.Zero(t, q.Loaded())
}

func TestANewDelayAppliesToTheMessagesThatWaitInAFIFOQueue(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.FIFO, s.Delay = true, 15*time.Minute })
	q.SendBodies("a=1")
	q.Receive(10, time.Hour)
	testrig.Get(q, func(c bus.Client, sc *host.Scope) (bus.Info, error) {
		return c.Alter(sc, testrig.Topic, func(s *bus.Settings) error {
			s.Delay = 0
			return nil
		})
	})
	q.SendBodies("b=1")
	q.Receive(10, time.Hour, "a=1", "b=1")
}

func TestMessagesAtReusedOffsetsAreDelivered(t *testing.T) {
	for _, disturbance := range disturbances {
		t.Run(disturbance.name, func(t *testing.T) {
			q := testrig.NewQueueCluster(t, 3)
			q.Declare(testrig.Topic, nil)
			q.SendBodies("accepted", "held")
			q.Accept(q.Receive(2, time.Hour, "accepted", "held")[0])
			// The state is as if two more messages had been accepted, which the log then lost.
			require.NoError(t, q.World.Do(q.Owner().Machine, func(_ host.Host, sc *host.Scope) error {
				return q.Owner().FinishInQueueState(sc, testrig.Topic, 2, 4)
			}))
			disturbance.do(q)
			q.SendBodies("a", "b", "c")
			q.Receive(10, time.Hour, "a", "b", "c")
		})
	}
}

func TestFIFOKeysAndDeduplicationOutliveTheirLeader(t *testing.T) {
	for _, disturbance := range disturbances {
		t.Run(disturbance.name, func(t *testing.T) {
			q := testrig.NewQueueCluster(t, 3)
			q.Declare(testrig.Topic, func(s *bus.Settings) { s.FIFO = true })
			list := testrig.Messages("a=1", "a=2", "a=3", "b=1", "a=1", "b=2")
			for i := range list {
				list[i].DedupID = string(list[i].Body)
			}
			sent := q.Send(list...)
			require.Equal(t, bus.Sent{ID: sent[0].ID, Duplicate: true}, sent[4])
			held := q.Receive(2, time.Hour, "a=1", "a=2")
			q.Accept(q.Receive(1, time.Hour, "b=1")...)
			require.NoError(t, q.Hide(held[0], 0))

			disturbance.do(q)
			for i, again := range q.Send(list...) {
				require.Equal(t, bus.Sent{ID: sent[i].ID, Offset: sent[i].Offset, Duplicate: true}, again)
			}
			q.Accept(q.Receive(10, time.Hour, "b=2")...)
			q.Accept(held[1])
			q.Accept(q.Receive(10, time.Hour, "a=1", "a=3")...)
		})
	}
}

func TestAFIFOQueueKeepsItsRecordsForTheDeduplicationWindow(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.FIFO = true })
	m := bus.Message{Body: []byte("a"), DedupID: "id"}
	q.Send(m)
	q.Drain(0)
	q.Pass(queuedef.DedupWindow - time.Minute)
	q.RestartAll()
	require.True(t, q.Send(m)[0].Duplicate)
	q.Pass(2 * time.Minute)
	require.EqualValues(t, 1, q.Partition(testrig.Topic, 0).LogStart)
	require.False(t, q.Send(m)[0].Duplicate)
}

func TestACorrectedClockProlongsNeitherDeduplicationNorAnUnusedQueue(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Via.Machine.SetWall(24 * time.Hour)
	q.Pass(5 * time.Second) // the step has ended the lease
	q.Declare("unused", func(s *bus.Settings) { s.Lifetime.Expires = (3 * time.Minute).Milliseconds() })
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.FIFO = true })
	m := bus.Message{Body: []byte("a"), DedupID: "id"}
	q.Send(m)
	q.Pass(time.Second)
	require.True(t, q.HasTopicNamed("unused"))
	q.Via.Machine.SetWall(0)
	q.Pass(queuedef.DedupWindow - time.Minute)
	require.True(t, q.Send(m)[0].Duplicate)
	q.Pass(2 * time.Minute)
	require.False(t, q.Send(m)[0].Duplicate)
	require.False(t, q.HasTopicNamed("unused"))
}

func TestACorrectedClockProlongsNoTTL(t *testing.T) {
	for wait, left := range map[time.Duration]int64{2 * time.Minute: 1, 8 * time.Minute: 0} {
		q := testrig.NewQueueCluster(t, 1)
		q.Via.Machine.SetWall(24 * time.Hour)
		q.Pass(5 * time.Second) // the step has ended the lease
		q.Declare(testrig.Topic, func(s *bus.Settings) { s.TTL = 3 * time.Minute })
		q.Send(bus.Message{Body: []byte("a")})
		q.Pass(time.Second)
		q.Via.Machine.SetWall(0)
		q.Pass(wait)
		require.Equal(t, left, q.Stats().Visible, "after %v", wait)
	}
}

func TestAQueueTrimsWhatIsAcceptedOrExpiredAndUnloads(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.TTL = 3 * time.Minute })
	q.SendBodies(testrig.Numbered(5)...)
	got := q.Receive(4, time.Second, testrig.Numbered(4)...)
	q.Accept(got[0], got[1], got[3])
	q.RestartAll()
	q.Pass(2 * time.Minute)
	require.EqualValues(t, 2, q.Partition(testrig.Topic, 0).LogStart)
	require.Zero(t, q.Loaded())
	q.Pass(2 * time.Minute)
	require.EqualValues(t, 5, q.Partition(testrig.Topic, 0).LogStart)
	require.Zero(t, q.Loaded())
}

// newEnforcingCluster has one broker, which enforces ACLs.
func newEnforcingCluster(t *testing.T) *testrig.QueueCluster {
	r := testrig.NewCluster(t, 0)
	m := r.Add()
	m.Configure = func(_ host.Host, c *broker.Config, s objectstore.Store) objectstore.Store {
		c.Authorization = testrig.Enforcing
		return s
	}
	r.Revive(m)
	return testrig.QueuesOn(r)
}
