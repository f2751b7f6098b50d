package queueing_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

// acceptNext does not wait for the write.
func acceptNext(w *testrig.Worker) {
	require.NoError(w.Q.T, w.Q.World.Do(w.At.Machine, func(host.Host, *host.Scope) error {
		w.Channel.Settle(w.Q.Queue, bus.Ack{Receipt: w.Got[w.Settled].Receipt, Accept: true})
		w.Settled++
		w.Sub.Wake()
		return nil
	}))
	w.Q.Pass(20 * time.Millisecond)
}

func TestHoldsAndAcknowledgementsOutliveTheirLeader(t *testing.T) {
	for _, disturbance := range disturbances[:2] {
		t.Run(disturbance.name, func(t *testing.T) {
			q := testrig.NewQueueCluster(t, 3)
			q.Declare(testrig.Topic, nil)
			q.SendBodies(testrig.Numbered(5)...)
			w := q.Worker(q.Via, 2)
			acceptNext(w)
			disturbance.do(q)
			q.Pass(time.Minute)
			rival := q.Worker(q.Owner(), 10)
			require.Equal(t, testrig.Numbered(3), testrig.BodiesOf(w.Got))
			require.Equal(t, []string{"3", "4"}, testrig.BodiesOf(rival.Got))
			require.False(t, rival.Got[0].Uncertain)
			require.Equal(t, bus.Stats{InFlight: 4}, q.Stats())
		})
	}
}

func TestTheMessagesOfAFencedBrokerReturnFirstAndUncounted(t *testing.T) {
	q := testrig.NewQueueCluster(t, 3)
	q.Declare(testrig.Topic, nil)
	q.SendBodies(testrig.Numbered(4)...)
	q.Worker(q.Via, 2)
	q.Drive()
	q.Kill(q.Via)
	q.Pass(2 * testrig.ClusterLease)
	q.AwaitAnyLeader()
	got := q.Worker(q.Owner(), 10).Got
	require.Equal(t, testrig.Numbered(4), testrig.BodiesOf(got))
	require.True(t, got[0].Uncertain)
	require.EqualValues(t, 1, got[0].Count)
}

func TestABurstIsDistributedRoundRobinAcrossBrokers(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Declare(testrig.Topic, nil)
	workers := []*testrig.Worker{
		q.Worker(q.Owner(), 250), q.Worker(q.Via, 250), q.Worker(q.Via, 250), q.Worker(q.Via, 250),
	}
	q.SendBodies(testrig.Numbered(40)...)
	q.Pass(100 * time.Millisecond)
	for _, w := range workers {
		require.Len(t, w.Got, 10)
	}
}

func TestThePartitionsOfATopicShareAPrefetch(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(testrig.Topic, 2) })
	for _, key := range testrig.Numbered(100) {
		q.SendBodies(key + "=x")
	}
	w, byPartition := q.Worker(q.Via, 1), [2]int{}
	for i := range 20 {
		byPartition[w.Got[i].Partition]++
		acceptNext(w)
	}
	require.InDelta(t, byPartition[0], byPartition[1], 2)
}

func TestIdleConsumersThatShareACreditRest(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Declare(testrig.Topic, nil)
	w := q.Worker(q.Via, 10)
	require.NoError(t, q.World.Do(w.At.Machine, func(h host.Host, _ *host.Scope) error {
		h.Go(nil, "second", func(sc *host.Scope) { assert.NoError(t, w.Channel.Subscribe(q.Queue, w).Run(sc)) })
		return nil
	}))
	q.Pass(10 * time.Second)
	require.Less(t, w.Asked, 30)
}

func TestAWaitingConsumerGetsAMessageWithTheShortestTTL(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.TTL = time.Millisecond })
	w := q.Worker(q.Via, 2)
	for _, body := range testrig.Numbered(3) {
		q.SendBodies(body)
		q.Pass(time.Second)
	}
	acceptNext(w)
	require.Equal(t, testrig.Numbered(2), testrig.BodiesOf(w.Got))
	require.EqualValues(t, 1, q.Owner().Broker.Counters().Queues.Expired.Load())
}

// At feature level 6 a channel took timed leases, which an upgrade finds in the stored state.
func TestAChannelGetsLeasedMessagesOnceTheirLeasesEnd(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Declare(testrig.Topic, nil)
	q.SendBodies(testrig.Numbered(4)...)
	q.Receive(2, time.Minute, "0", "1")
	q.RestartAll()
	w := q.Worker(q.Via, 4)
	q.Pass(10 * time.Second)
	require.Equal(t, []string{"2", "3"}, testrig.BodiesOf(w.Got))
	q.Pass(time.Minute)
	require.Equal(t, []string{"2", "3", "0", "1"}, testrig.BodiesOf(w.Got))
	for range 4 {
		acceptNext(w)
	}
	require.Zero(t, q.Stats())
}

func TestThousandsOfIdleQueuesDelayNoDelivery(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic("idle", 2) })
	q.Declare(testrig.Topic, nil)
	var got []bus.Delivery
	for _, group := range testrig.Numbered(forward.CallsMax + 10) {
		q.Poll(bus.Queue{Name: "idle", Group: group}, time.Minute, &got)
	}
	q.Pass(time.Second)
	q.Poll(q.Queue, time.Minute, &got)
	q.Pass(time.Second)
	q.SendBodies("a")
	q.Pass(500 * time.Millisecond)
	require.Len(t, got, 1)
}
