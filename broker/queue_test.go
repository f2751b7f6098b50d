package broker_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/host"
)

func TestQueueLeasesOutliveTheirLeader(t *testing.T) {
	for _, disturbance := range disturbances {
		t.Run(disturbance.name, func(t *testing.T) {
			q := newQueues(t, 3)
			q.declare(wireTopic, nil)
			sent := q.sendBodies("accepted", "held", "expires", "waits")
			first := q.receive(2, time.Hour, "accepted", "held")
			short := q.receive(1, 30*time.Second, "expires")[0]
			q.accept(first[0])

			disturbance.do(q)
			require.Equal(t, bus.Stats{Visible: 1, InFlight: 2}, q.stats())
			q.receive(10, time.Hour, "waits")
			again := q.receiveFrom(q.queue, 10, time.Hour, time.Minute)
			require.Equal(t, []string{"expires"}, bodiesOf(again))
			require.EqualValues(t, 2, again[0].Count)
			require.Equal(t, sent[2].ID, again[0].ID)
			require.Equal(t, short.FirstReceivedAt, again[0].FirstReceivedAt)
			require.InDelta(t, short.LeasedUntil+time.Hour.Milliseconds(), again[0].LeasedUntil, 1000)

			require.ErrorIs(t, q.hide(short, 0), bus.ErrNotInFlight, "another consumer holds it")
			q.accept(short, first[0])
			require.NoError(t, q.hide(first[1], 0))
			require.ErrorIs(t, q.hide(first[1], time.Minute), bus.ErrNotInFlight)
			q.receive(10, 0, "held")
			q.receive(10, 0, "held")
		})
	}
}

func TestASlowWriteNeitherSharesNorCountsADelivery(t *testing.T) {
	q := newQueues(t, 2)
	q.declare(wireTopic, func(s *bus.Settings) { s.Lease = time.Second })
	q.sendBodies("a")
	q.stats() // loads it
	id := get(q, func(c bus.Client, sc *host.Scope) (bus.Info, error) { return c.Describe(sc, wireTopic) }).ID
	owner := q.broker(q.partition(delivery.StateTopic, int32(coordinator.KeyPartition(string(id[:]), 8))).Owner)
	q.via = q.other(owner)
	if q.owner() != q.via {
		q.moveTo(q.via)
		q.stats()
	}
	q.w.Block(fmt.Sprint("b", owner.id), fmt.Sprint("b", q.via.id))
	var got []bus.Delivery
	q.poll(q.queue, time.Minute, &got)
	q.pass(2 * time.Second)
	q.poll(q.queue, time.Minute, &got)
	q.pass(6 * time.Second)
	q.w.Heal()
	q.until(time.Minute, "a poll returns", func() bool { return len(got) > 0 })
	require.Len(t, got, 1)
	require.EqualValues(t, 1, got[0].Count)
}

func TestQueueReceiptsMustBeOfADelivery(t *testing.T) {
	q := newQueues(t, 1)
	q.declare(wireTopic, nil)
	q.sendBodies("a", "b")
	good := q.receive(1, time.Minute, "a")[0].Receipt
	for _, spoil := range []func(*bus.Receipt){
		func(r *bus.Receipt) { r.Topic[0]++ }, func(r *bus.Receipt) { r.Partition = 1 },
		func(r *bus.Receipt) { r.Partition = -1 }, func(r *bus.Receipt) { r.Offset = 1 },
		func(r *bus.Receipt) { r.Offset = -1 }, func(r *bus.Receipt) { r.Offset = 1<<63 - 1 },
		func(r *bus.Receipt) { r.Count = 0 }, func(r *bus.Receipt) { r.Count = 2 },
	} {
		bad := good
		spoil(&bad)
		for _, err := range q.settle(bus.Ack{Receipt: bad, Accept: true}, bus.Ack{Receipt: bad}) {
			require.ErrorIs(t, err, bus.ErrReceipt)
		}
	}
	require.Equal(t, bus.Stats{Visible: 1, InFlight: 1}, q.stats())
}

func TestQueueLongPollsWakeOneByOneAndFollowAMove(t *testing.T) {
	q := newQueues(t, 3)
	q.declare(wireTopic, nil)
	var got []bus.Delivery
	for range 300 {
		q.poll(q.queue, time.Minute, &got)
	}
	q.pass(15 * time.Second)
	require.Zero(t, q.loaded(), "an empty queue needs no state")
	q.sendBodies("a")
	q.until(time.Second, "a poll returns", func() bool { return len(got) == 1 })
	q.moveTo(q.other(q.via))
	require.NoError(t, q.hide(got[0], 0))
	q.sendBodies(numbered(100)...)
	q.until(2*time.Second, "a poll returns for each message", func() bool { return len(got) == 102 })
	require.ElementsMatch(t, append(numbered(100), "a", "a"), bodiesOf(got))
}

func TestQueueDelaysAreNeverShort(t *testing.T) {
	q := newQueues(t, 2)
	q.declare(wireTopic, func(s *bus.Settings) { s.Delay = 20 * time.Second })
	list := messages("queue's", "none", "own")
	list[1].Delay, list[2].Delay = new(time.Duration(0)), new(10*time.Second)
	began := q.w.Now()
	q.send(list...)
	require.Equal(t, bus.Stats{Visible: 1, Delayed: 2}, q.stats())
	q.receive(10, time.Hour, "none")
	q.restartAll()
	for i, body := range []string{"own", "queue's"} {
		require.Equal(t, []string{body}, bodiesOf(q.receiveFrom(q.queue, 10, time.Hour, time.Minute)))
		late := q.w.Now().Sub(began) - time.Duration(i+1)*10*time.Second
		require.True(t, late >= 0 && late < time.Second, "%v late", late)
	}
}

func TestQueueDelaysBeyondTheLedgerWaitInTheDelayTopic(t *testing.T) {
	const n = queue.DelayRunsMax + 500
	q := newQueues(t, 1)
	q.declare(wireTopic, nil)
	sendDelayed := func() map[bus.MessageID]time.Duration {
		delays := map[bus.MessageID]time.Duration{}
		for chunk := range slices.Chunk(messages(numbered(n)...), 1000) {
			for i := range chunk { // neighbors differ, so that their entries do not merge
				chunk[i].Delay = new(time.Duration(21+i%2*10) * time.Second)
			}
			for i, sent := range q.send(chunk...) {
				delays[sent.ID] = *chunk[i].Delay
			}
		}
		q.sendBodies("behind them")
		q.accept(q.receiveFrom(q.queue, 1, time.Minute, 5*time.Second)[0])
		return delays
	}
	began := q.w.Now()
	delays := sendDelayed()
	require.EqualValues(t, n, q.stats().Delayed)
	for len(delays) > 0 {
		got := q.receiveFrom(q.queue, 1000, time.Hour, 30*time.Second)
		require.NotEmpty(t, got)
		for _, d := range got {
			require.Contains(t, delays, d.ID)
			late := q.w.Now().Sub(began) - delays[d.ID]
			require.True(t, late >= 0 && late < 3*time.Second, "%v late", late)
			delete(delays, d.ID)
		}
		q.accept(got...)
	}
	sendDelayed()
	q.purge()
	require.Empty(t, q.drain(time.Minute), "a purge covers the delay topic")
	require.NotZero(t, q.partition(queuedef.DelayTopic, 4).LogStart)
}

func TestDeadLettersMoveWithoutAConsumer(t *testing.T) {
	for _, disturbance := range disturbances {
		t.Run(disturbance.name, func(t *testing.T) {
			q := newQueues(t, 3)
			dead := bus.Queue{Name: "dead"}
			q.declare(dead.Name, nil)
			q.declare(wireTopic, func(s *bus.Settings) {
				s.TTL, s.DeadLetter = 40*time.Second, bus.DeadLetter{Queue: dead.Name, MaxReceives: 2, Expired: true}
			})
			sent := q.sendBodies("poison", "unread")
			q.receive(1, 0, "poison")
			last := q.receive(1, 20*time.Second, "poison")[0]
			disturbance.do(q)
			for i, body := range []string{"poison", "unread"} {
				got := q.receiveFrom(dead, 1, time.Hour, time.Minute) // when they expire
				require.Equal(t, []string{body}, bodiesOf(got))
				require.Equal(t, sent[i].ID, got[0].ID)
				require.Equal(t, last.SentAt, got[0].SentAt)
				require.Equal(t, wireTopic, got[0].Source)
				require.GreaterOrEqual(t, got[0].FirstReceivedAt, last.LeasedUntil-100)
			}
			q.receive(10, 0)
		})
	}
}

func TestAMessageStaysWhenItsDeadLetterQueueIsGone(t *testing.T) {
	q := newQueues(t, 1)
	q.declare("dead", nil)
	q.declare(wireTopic, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1} })
	q.sendBodies("a")
	q.receive(1, 0, "a")
	q.receive(1, 0)
	require.Len(t, q.receiveFrom(bus.Queue{Name: "dead"}, 1, 0, 0), 1, "it is there when the receive returns")

	require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, "dead") }))
	q.sendBodies("b")
	for range 3 {
		q.receive(1, 0, "b")
	}
	q.declare("dead", nil)
	require.Empty(t, q.receiveFrom(bus.Queue{Name: "dead"}, 1, 0, time.Minute), "only a receive moves it")
	q.receive(1, 0)
	got := q.receiveFrom(bus.Queue{Name: "dead"}, 1, 0, 0)
	require.Equal(t, []string{"b"}, bodiesOf(got))
	require.NotZero(t, got[0].EarlierCount)
}

func TestANewDelayAppliesToTheMessagesThatWaitInAFIFOQueue(t *testing.T) {
	q := newQueues(t, 1)
	q.declare(wireTopic, func(s *bus.Settings) { s.FIFO, s.Delay = true, 15*time.Minute })
	q.sendBodies("a=1")
	q.receive(10, time.Hour)
	get(q, func(c bus.Client, sc *host.Scope) (bus.Info, error) {
		return c.Alter(sc, wireTopic, func(s *bus.Settings) error {
			s.Delay = 0
			return nil
		})
	})
	q.sendBodies("b=1")
	q.receive(10, time.Hour, "a=1", "b=1")
}

func TestMessagesAtReusedOffsetsAreDelivered(t *testing.T) {
	for _, disturbance := range disturbances {
		t.Run(disturbance.name, func(t *testing.T) {
			q := newQueues(t, 3)
			q.declare(wireTopic, nil)
			q.sendBodies("accepted", "held")
			q.accept(q.receive(2, time.Hour, "accepted", "held")[0])
			// The state is as if two more messages had been accepted, which the log then lost.
			require.NoError(t, q.w.Do(q.owner().m, func(_ host.Host, sc *host.Scope) error {
				return q.owner().b.FinishInQueueState(sc, wireTopic, 2, 4)
			}))
			disturbance.do(q)
			q.sendBodies("a", "b", "c")
			q.receive(10, time.Hour, "a", "b", "c")
		})
	}
}

func TestFIFOKeysAndDeduplicationOutliveTheirLeader(t *testing.T) {
	for _, disturbance := range disturbances {
		t.Run(disturbance.name, func(t *testing.T) {
			q := newQueues(t, 3)
			q.declare(wireTopic, func(s *bus.Settings) { s.FIFO = true })
			list := messages("a=1", "a=2", "a=3", "b=1", "a=1", "b=2")
			for i := range list {
				list[i].DedupID = string(list[i].Body)
			}
			sent := q.send(list...)
			require.Equal(t, bus.Sent{ID: sent[0].ID, Duplicate: true}, sent[4])
			held := q.receive(2, time.Hour, "a=1", "a=2")
			q.accept(q.receive(1, time.Hour, "b=1")...)
			require.NoError(t, q.hide(held[0], 0))

			disturbance.do(q)
			for i, again := range q.send(list...) {
				require.Equal(t, bus.Sent{ID: sent[i].ID, Offset: sent[i].Offset, Duplicate: true}, again)
			}
			q.accept(q.receive(10, time.Hour, "b=2")...)
			q.accept(held[1])
			q.accept(q.receive(10, time.Hour, "a=1", "a=3")...)
		})
	}
}

func TestAFIFOQueueKeepsItsRecordsForTheDeduplicationWindow(t *testing.T) {
	q := newQueues(t, 1)
	q.declare(wireTopic, func(s *bus.Settings) { s.FIFO = true })
	m := bus.Message{Body: []byte("a"), DedupID: "id"}
	q.send(m)
	q.drain(0)
	q.pass(queuedef.DedupWindow - time.Minute)
	q.restartAll()
	require.True(t, q.send(m)[0].Duplicate)
	q.pass(2 * time.Minute)
	require.EqualValues(t, 1, q.partition(wireTopic, 0).LogStart)
	require.False(t, q.send(m)[0].Duplicate)
}

func TestAQueueTrimsWhatIsAcceptedOrExpiredAndUnloads(t *testing.T) {
	q := newQueues(t, 1)
	q.declare(wireTopic, func(s *bus.Settings) { s.TTL = 3 * time.Minute })
	q.sendBodies(numbered(5)...)
	got := q.receive(4, time.Second, numbered(4)...)
	q.accept(got[0], got[1], got[3])
	q.restartAll()
	q.pass(2 * time.Minute)
	require.EqualValues(t, 2, q.partition(wireTopic, 0).LogStart)
	require.Zero(t, q.loaded())
	q.pass(2 * time.Minute)
	require.EqualValues(t, 5, q.partition(wireTopic, 0).LogStart)
	require.Zero(t, q.loaded())
}
