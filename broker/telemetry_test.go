package broker_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/tracing"
	"github.com/weirmq/weir/sim"
)

func TestErrorsAreCountedAtEveryLevelOfAResponse(t *testing.T) {
	r := newWorld(t)
	r.do(func(c *wire) {
		c.CreateTopic(wireTopic, 1)
		c.AppendValues("a")
		c.Produce(produceOf([]byte("not a batch")))
		fetch := fetchWaiting(7, time.Second)
		fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, fetchFrom(1, 0), fetchFrom(2, 0))
		c.Fetch(fetch)
		ask[*kmsg.FetchResponse](c, &kmsg.FetchRequest{Version: 12, SessionID: 5, SessionEpoch: 1})
		ask[*kmsg.ListOffsetsResponse](c, &kmsg.ListOffsetsRequest{Version: 7, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "missing", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: 0}, {Partition: 1}}},
		}})
	})
	counters := r.node.Broker().Counters()
	for key, want := range map[kmsg.Key]map[int16]int64{
		kmsg.Produce: {87: 1}, kmsg.Fetch: {1: 1, 3: 2, 70: 1}, kmsg.ListOffsets: {3: 2}, kmsg.CreateTopics: {},
	} {
		assert.Equal(t, want, maps.Collect(counters.Errors[key].All), key.Name())
	}
	total, byBound := counters.RequestLatency[kmsg.Produce].Cumulative()
	assert.EqualValues(t, 2, total)
	assert.EqualValues(t, 1, byBound[0.0001], "only the valid batch waits for the WAL")
}

func TestOnlyPartitionsWithTrafficAreReportedAsChanged(t *testing.T) {
	r := newWorld(t)
	r.do(func(c *wire) {
		b := r.node.Broker()
		changes := func() int {
			changed, ok := b.ChangedTraffic()
			assert.True(t, ok)
			assert.Subset(t, b.Traffic(), changed)
			return len(changed)
		}
		c.CreateTopic(wireTopic, 50)
		_, ok := b.ChangedTraffic()
		assert.False(t, ok, "partitions have opened")
		assert.Zero(t, changes())
		c.AppendValues("a")
		c.AppendValues("b")
		assert.NoError(t, c.Host.Sleep(c.Scope, time.Minute)) // the commit of an upload opens and closes nothing
		assert.Equal(t, 1, changes())
		assert.Zero(t, changes())
		c.Fetch(fetchOf(0))
		assert.Equal(t, 1, changes())
	})
}

func TestTopicTrafficIsBoundedAndEndsWithItsTopic(t *testing.T) {
	r := newWorld(t)
	records := batchOf(batch.Plain(), "a", "b", "c")
	size := uint64(len(records))
	r.do(func(c *wire) {
		c.CreateTopic(wireTopic, 1)
		c.Produce(produceOf(records))
		c.Produce(produceOf(records))
		c.Fetch(fetchOf(3))
		assert.Equal(t, []broker.TopicTraffic{
			{Topic: wireTopic, BytesIn: 2 * size, RecordsIn: 6, BytesOut: size, RecordsOut: 3},
		}, r.node.Broker().TopicTraffic())

		write := func(topic string) {
			c.CreateTopic(topic, 1)
			req := produceOf(records)
			req.Topics[0].Topic = topic
			assert.Zero(t, c.Produce(req).ErrorCode)
		}
		for i := range 1001 {
			write(fmt.Sprint("t", i))
		}
		other := broker.TopicTraffic{Topic: "(other)", BytesIn: 2 * size, RecordsIn: 6}
		assert.Equal(t, []broker.TopicTraffic{other}, r.node.Broker().TopicTraffic()[1000:])

		ask[*kmsg.DeleteTopicsResponse](c, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{wireTopic}})
		write("new")
		traffic := r.node.Broker().TopicTraffic()
		assert.Equal(t, []string{"new", "t0"}, []string{traffic[0].Topic, traffic[1].Topic})
		assert.Equal(t, other, traffic[1000])
	})
}

func TestTopicTrafficDoesNotDecreaseWhenAPartitionMoves(t *testing.T) {
	r := newCluster(t, 2)
	r.do(r.Broker(1), func(c *wire) { c.CreateTopic(wireTopic, 1) })
	first := r.Owner()
	r.AwaitLeader(first, 0)
	for _, want := range []uint64{1, 1, 2, 2} {
		r.do(r.Owner(), func(c *wire) { c.AppendValues("a") })
		r.BeginMove(r.Other(r.Owner()))
		r.AwaitMove()
		require.Equal(t, want, first.Broker.TopicTraffic()[0].RecordsIn)
	}
}

// spanLog is a tracing.Exporter. A span's id is its position, from 1.
type spanLog []tracing.Span

func (l *spanLog) Export(s tracing.Span) tracing.SpanID {
	*l = append(*l, s)
	return tracing.SpanID{Span: [8]byte{byte(len(*l))}}
}

// paths returns each span's name behind that of its parent.
func (l spanLog) paths() (paths []string) {
	for _, s := range l {
		if parent := s.Parent.Span[0]; parent != 0 {
			s.Name = l[parent-1].Name + "/" + s.Name
		}
		paths = append(paths, s.Name)
	}
	return paths
}

func (r *world) rebootTraced(spans *spanLog, objectWAL bool) {
	r.m.KillWith(sim.LoseUnsynced)
	r.bootWith(func(h host.Host) node.Config {
		cfg := r.config(h)
		cfg.ObjectWAL = objectWAL
		cfg.Telemetry.Traces = tracing.NewRecorder(h, spans, 1)
		return cfg
	})
}

func TestTracesFollowRecordsFromProduceToAColdFetch(t *testing.T) {
	for _, objectWAL := range []bool{false, true} {
		r := newColdWorld(t, 1, true)
		var spans spanLog
		r.rebootTraced(&spans, objectWAL)
		r.do(func(c *wire) {
			c.Fetch(fetchWaiting(0, time.Second))
			c.AppendValues("b")
			c.Must(c.Host.Sleep(c.Scope, time.Minute))
			c.Fetch(fetchOf(9))
		})
		require.Equal(t, []string{
			"Fetch", "Fetch/store.read", "Produce", "Produce/wal.commit", "Produce/upload", "Fetch",
		}, spans.paths())
		for _, child := range []int{1, 3} {
			parent := spans[child-1]
			assert.WithinRange(t, spans[child].Start, parent.Start, parent.End)
			assert.WithinRange(t, spans[child].End, spans[child].Start.Add(1), parent.End)
		}
		assert.True(t, spans[4].Start.After(spans[2].End))
		assert.Equal(t, "Kafka error code 1", spans[5].Error)

		counters := r.node.Broker().Counters()
		assert.Positive(t, counters.WALCommitLatency.Nanos.Load())
		assert.Positive(t, counters.UploadLatency.Nanos.Load())
		assert.Positive(t, counters.StoreReadLatency.Nanos.Load())
	}
}
