package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// worker is a consumer on a channel of its own.
type worker struct {
	q        *queues
	at       *member
	channel  bus.Channel
	sub      *bus.Subscription
	prefetch int
	got      []bus.Delivery
	settled  int
	asked    int // for its credit
}

func (w *worker) Credit() bus.Credit {
	w.asked++
	return bus.Credit{Messages: w.prefetch + w.settled - len(w.got), Shared: true}
}

func (w *worker) Offer(deliveries []bus.Delivery) int {
	n := min(len(deliveries), w.Credit().Messages)
	w.got = append(w.got, deliveries[:n]...)
	return n
}

func (*worker) OverLimit() {}

func (q *queues) worker(at *member, prefetch int) *worker {
	w := &worker{q: q, at: at, prefetch: prefetch}
	require.NoError(q.t, q.w.Do(at.m, func(h host.Host, _ *host.Scope) error {
		w.channel = at.b.Bus().Authorized(nil).NewChannel(q.w.Fail)
		w.sub = w.channel.Subscribe(q.queue, w)
		h.Go(nil, "worker", func(sc *host.Scope) { assert.NoError(q.t, w.sub.Run(sc)) })
		return nil
	}))
	q.pass(time.Second)
	return w
}

// acceptNext does not wait for the write.
func (w *worker) acceptNext() {
	require.NoError(w.q.t, w.q.w.Do(w.at.m, func(host.Host, *host.Scope) error {
		w.channel.Settle(w.q.queue, bus.Ack{Receipt: w.got[w.settled].Receipt, Accept: true})
		w.settled++
		w.sub.Wake()
		return nil
	}))
	w.q.pass(20 * time.Millisecond)
}

func TestHoldsAndAcknowledgementsOutliveTheirLeader(t *testing.T) {
	for _, disturbance := range disturbances[:2] {
		t.Run(disturbance.name, func(t *testing.T) {
			q := newQueues(t, 3)
			q.declare(wireTopic, nil)
			q.sendBodies(numbered(5)...)
			w := q.worker(q.via, 2)
			w.acceptNext()
			disturbance.do(q)
			q.pass(time.Minute)
			rival := q.worker(q.owner(), 10)
			require.Equal(t, numbered(3), bodiesOf(w.got))
			require.Equal(t, []string{"3", "4"}, bodiesOf(rival.got))
			require.False(t, rival.got[0].Uncertain)
			require.Equal(t, bus.Stats{InFlight: 4}, q.stats())
		})
	}
}

func TestTheMessagesOfAFencedBrokerReturnFirstAndUncounted(t *testing.T) {
	q := newQueues(t, 3)
	q.declare(wireTopic, nil)
	q.sendBodies(numbered(4)...)
	q.worker(q.via, 2)
	q.drive()
	q.kill(q.via)
	q.pass(2 * clusterLease)
	q.settles()
	got := q.worker(q.owner(), 10).got
	require.Equal(t, numbered(4), bodiesOf(got))
	require.True(t, got[0].Uncertain)
	require.EqualValues(t, 1, got[0].Count)
}

func TestABurstIsDistributedRoundRobinAcrossBrokers(t *testing.T) {
	q := newQueues(t, 2)
	q.declare(wireTopic, nil)
	workers := []*worker{q.worker(q.owner(), 250), q.worker(q.via, 250), q.worker(q.via, 250), q.worker(q.via, 250)}
	q.sendBodies(numbered(40)...)
	q.pass(100 * time.Millisecond)
	for _, w := range workers {
		require.Len(t, w.got, 10)
	}
}

func TestThePartitionsOfATopicShareAPrefetch(t *testing.T) {
	q := newQueues(t, 2)
	q.do(q.via, func(c *wire) { c.topic(wireTopic, 2) })
	for _, key := range numbered(100) {
		q.sendBodies(key + "=x")
	}
	w, byPartition := q.worker(q.via, 1), [2]int{}
	for i := range 20 {
		byPartition[w.got[i].Partition]++
		w.acceptNext()
	}
	require.InDelta(t, byPartition[0], byPartition[1], 2)
}

func TestIdleConsumersThatShareACreditRest(t *testing.T) {
	q := newQueues(t, 2)
	q.declare(wireTopic, nil)
	w := q.worker(q.via, 10)
	require.NoError(t, q.w.Do(w.at.m, func(h host.Host, _ *host.Scope) error {
		h.Go(nil, "second", func(sc *host.Scope) { assert.NoError(t, w.channel.Subscribe(q.queue, w).Run(sc)) })
		return nil
	}))
	q.pass(10 * time.Second)
	require.Less(t, w.asked, 30)
}

func TestAWaitingConsumerGetsAMessageWithTheShortestTTL(t *testing.T) {
	q := newQueues(t, 2)
	q.declare(wireTopic, func(s *bus.Settings) { s.TTL = time.Millisecond })
	w := q.worker(q.via, 2)
	for _, body := range numbered(3) {
		q.sendBodies(body)
		q.pass(time.Second)
	}
	w.acceptNext()
	require.Equal(t, numbered(2), bodiesOf(w.got))
	require.EqualValues(t, 1, q.owner().b.Counters().Queues.Expired.Load())
}

func TestAChannelKeepsItsLeasesThroughTheUpgrade(t *testing.T) {
	q := queuesAt(newCluster(t, 2), metadata.LevelRecovery)
	q.declare(wireTopic, nil)
	q.sendBodies(numbered(4)...)
	w := q.worker(q.via, 2)
	queuesOn(q.cluster)
	q.pass(time.Minute)
	for range 4 {
		w.acceptNext()
	}
	q.pass(time.Minute)
	require.Equal(t, numbered(4), bodiesOf(w.got))
	require.Equal(t, []bool{false, true}, []bool{w.got[1].Held, w.got[2].Held})
	require.Zero(t, q.stats())
}

func TestThousandsOfIdleQueuesDelayNoDelivery(t *testing.T) {
	q := newQueues(t, 2)
	q.do(q.via, func(c *wire) { c.topic("idle", 2) })
	q.declare(wireTopic, nil)
	var got []bus.Delivery
	for _, group := range numbered(forward.CallsMax + 10) {
		q.poll(bus.Queue{Name: "idle", Group: group}, time.Minute, &got)
	}
	q.pass(time.Second)
	q.poll(q.queue, time.Minute, &got)
	q.pass(time.Second)
	q.sendBodies("a")
	q.pass(500 * time.Millisecond)
	require.Len(t, got, 1)
}

func TestAProducersFirstBatchIsNotOvertaken(t *testing.T) {
	f := newForwarding(t, 1, "cleanup.policy", "compact")
	var results []forward.Published
	f.owner().m.Pause(time.Second)
	for _, values := range [][]string{{"k=a", "no key"}, {"k=b"}, {"k=c"}} {
		f.publish(nil, &results, values...)
		require.NoError(t, f.w.RunUntil(f.w.Now().Add(100*time.Millisecond)))
	}
	f.await(&results, 4)
	require.Equal(t, []string{"a", "b", "c"}, f.stored())
}
