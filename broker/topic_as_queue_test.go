package broker_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestAKafkaTopicIsConsumedAsAQueueAndKeepsItsRecords(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(wireTopic, 12) })
	q.AwaitLeader(q.Owner(), 0)
	q.Do(q.Owner(), func(c *testrig.Client) {
		w := wireOf(c).newTxnWriter("writer")
		for _, outcome := range []string{"aborted", "committed"} {
			w.write(wireOf(c), outcome)
			w.end(wireOf(c), outcome == "committed")
		}
		c.Produce(produceOf(wireOf(c).build(batch.Gzip, batch.Record{Value: []byte("compressed")})))
		w.write(wireOf(c), "open")
	})
	q.Revive(q.Add())
	q.Revive(q.Add())
	for n := range int32(8) {
		v, to := q.Partition(wireTopic, n), 2+n%2
		move := &metadatapb.BeginMove{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, To: &to}
		require.Zero(t, q.Propose(q.Via, move).GetRefusal())
	}
	want := []string{"committed", "compressed"}
	for i := range 50 {
		if body := fmt.Sprint(i, "=v"); q.SendBodies(body)[0].Partition != 0 { // there it is behind the open transaction
			want = append(want, body)
		}
	}
	require.ElementsMatch(t, want, testrig.BodiesOf(q.Drain(time.Second)))

	var got []bus.Delivery
	q.Poll(q.Queue, time.Minute, &got)
	q.Pass(time.Second)
	q.SendBodies(want[2])
	q.Until(time.Second, "the poll returns", func() bool { return len(got) == 1 })
	q.Purge()
	q.Pass(100 * time.Second)
	require.Zero(t, q.Loaded())
	for n := range int32(12) {
		require.Zero(t, q.Partition(wireTopic, n).LogStart)
	}
}
