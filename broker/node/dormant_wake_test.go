package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// withoutRoom makes a broker leave every idle partition dormant until a request needs it.
func withoutRoom(cfg sim.Config) sim.Config {
	cfg.AlwaysBuggify = []string{"broker.dormant.all"}
	return cfg
}

// idleTopics restarts a server that has so many topics with the record "old". The first is testTopic.
func idleTopics(t *testing.T, cfg sim.Config, objectWAL bool, count int) (*rig, []string) {
	r := newRig(t, cfg)
	if objectWAL {
		r.change = func(c *node.Config) { asServer(c, 1<<30) }
	}
	require.NoError(t, r.boot())
	topics := []string{testTopic}
	create := createRequest(testTopic, 1)
	for i := 1; i < count; i++ {
		topics = append(topics, fmt.Sprint("idle", i))
		create.Topics = append(create.Topics, createRequest(topics[i], 1).Topics...)
	}
	roundTrip[*kmsg.CreateTopicsResponse](r, create)
	writeToEach(r, topics, "old", 0)
	require.NoError(t, r.stop())
	require.NoError(t, r.boot())
	return r, topics
}

// writeToEach sends a request for each topic before it reads any response, as librdkafka does.
func writeToEach(r *rig, topics []string, value string, wantOffset int64) (took time.Duration) {
	r.client(func(c *client) error {
		began := c.h.Now()
		for _, topic := range topics {
			require.NoError(r.t, c.send(produceRequest(topic, 0, value)))
		}
		for range topics {
			requireAppendedAt(r.t, c, wantOffset)
		}
		took = c.h.Now().Sub(began)
		return nil
	})
	return took
}

func requireAppendedAt(t testing.TB, c *client, offset int64) {
	resp, err := c.receive()
	require.NoError(t, err)
	got := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	require.Zero(t, got.ErrorCode)
	require.Equal(t, offset, got.BaseOffset)
}

func (r *rig) loseStoreFor(d time.Duration) {
	r.w.Inject(fault.Step{At: r.w.Now() + 1, Nth: 1, Target: sim.StoreNode, Kind: fault.StoreOutage, For: d})
}

func withoutAcks(req *kmsg.ProduceRequest) *kmsg.ProduceRequest {
	req.Acks = 0
	req.TimeoutMillis = 0
	return req
}

func TestDormantTopicsWakeTogetherForOneRequestEach(t *testing.T) {
	for name, cfg := range map[string]sim.Config{"with room": slowBucket(), "without": withoutRoom(slowBucket())} {
		t.Run(name, func(t *testing.T) {
			r, topics := idleTopics(t, cfg, true, 2000)
			require.Greater(t, dormantOn(r.node), 1500, "the server is ready before they open")
			require.Less(t, writeToEach(r, topics, "new", 1), 1500*time.Millisecond)
		})
	}
}

func TestOnceDormantTopicsTakeWritesInAStoreOutage(t *testing.T) {
	r, topics := idleTopics(t, slowBucket(), false, 600)
	require.NotZero(t, dormantOn(r.node))
	r.elapse(2 * time.Second)
	r.loseStoreFor(time.Minute)
	require.Less(t, writeToEach(r, topics, "new", 1), time.Second)
}

func TestDormantPartitionsOpenAsFarAsMemoryAllows(t *testing.T) {
	// A quarter of 256 MiB, less 2 KiB for each partition, leaves 6 KiB for so many.
	const partitions, open = 26_000, 2256
	cfg := slowBucket()
	cfg.AlwaysBuggify = []string{"broker.dormant.briefly"}
	r := newRig(t, cfg)
	r.change = func(c *node.Config) { asServer(c, 256<<20) }
	require.NoError(t, r.boot())
	for _, topic := range []string{"a", "b", "c", "d"} {
		r.client(func(c *client) error { return c.createTopic(topic, partitions/4) })
	}
	r.elapse(5 * time.Second)
	require.Equal(t, partitions, dormantOn(r.node), "new partitions do not open in the background")
	require.NoError(t, r.stop())
	require.NoError(t, r.boot())
	r.elapse(10 * time.Second)
	require.Equal(t, partitions-open, dormantOn(r.node))
}

func TestBatchesKeepTheirOrderWhileADormantPartitionWakes(t *testing.T) {
	const requests = 2000
	r, _ := idleTopics(t, withoutRoom(slowBucket()), false, 1)
	r.client(func(c *client) error {
		for range requests { // before, during and after the opening
			require.NoError(t, c.send(produceRequest(testTopic, 0, "new")))
			require.NoError(t, c.h.Sleep(c.sc, 100*time.Microsecond))
		}
		for i := range int64(requests) {
			requireAppendedAt(t, c, 1+i)
		}
		return nil
	})
}

func TestADormantPartitionHoldsUpNoOtherAndLosesNothingWithoutAcks(t *testing.T) {
	r, topics := idleTopics(t, withoutRoom(slowBucket()), false, 2)
	awake := topics[1]
	writeToEach(r, []string{awake}, "new", 1)
	r.loseStoreFor(15 * time.Second)
	r.client(func(c *client) error {
		began := c.h.Now()
		require.NoError(t, c.send(withoutAcks(produceRequest(testTopic, 0, "first"))))
		require.NoError(t, c.send(withoutAcks(produceRequest(testTopic, 0, "second"))))
		c.sent = nil // they get no response
		require.NoError(t, c.send(produceRequest(awake, 0, "next")))
		requireAppendedAt(t, c, 2)

		fetch := fetchRequest(0, 0)
		fetch.Topics = append(fetch.Topics, fetchRequest(0, 2).Topics...)
		fetch.Topics[1].Topic = awake
		resp, err := c.do(fetch)
		require.NoError(t, err)
		fetched := resp.(*kmsg.FetchResponse).Topics
		assert.Zero(t, fetched[0].Partitions[0].ErrorCode)
		assert.EqualValues(t, 1, fetched[0].Partitions[0].HighWatermark)
		assert.NotEmpty(t, fetched[1].Partitions[0].RecordBatches)
		assert.Less(t, c.h.Now().Sub(began), 100*time.Millisecond)
		c.close()
		return nil
	})
	r.elapse(30 * time.Second)
	require.Equal(t, []string{"first", "second"}, r.valuesFrom(1))
}

func TestAFailedRequestWithoutAcksLosesNoBatchThatWasHeldBeforeIt(t *testing.T) {
	r, _ := idleTopics(t, withoutRoom(slowBucket()), false, 1)
	r.client(func(c *client) error {
		const absentPartition = 99
		require.NoError(t, c.send(withoutAcks(produceRequest(testTopic, 0, "held"))))
		c.sent = nil // it gets no response
		_, err := c.do(withoutAcks(produceRequest(testTopic, absentPartition, "refused")))
		assert.Error(t, err, "the broker ends the connection")
		return nil
	})
	r.elapse(time.Second)
	require.Equal(t, []string{"held"}, r.valuesFrom(1))
}

func TestABatchThatGaveUpOnADormantPartitionIsNeverAppended(t *testing.T) {
	r, topics := idleTopics(t, withoutRoom(slowBucket()), false, 1)
	r.loseStoreFor(40 * time.Second)
	r.client(func(c *client) error {
		req := produceRequest(testTopic, 0, "timed out")
		req.TimeoutMillis = 1000
		resp, err := c.do(req)
		require.NoError(t, err)
		assert.Equal(t, kerr.RequestTimedOut.Code, resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		return nil
	})
	r.elapse(time.Minute)
	writeToEach(r, topics, "new", 1)
}

func TestBatchesWithoutAcksWaitOutALongStoreOutage(t *testing.T) {
	r, _ := idleTopics(t, withoutRoom(slowBucket()), false, 1)
	r.loseStoreFor(5 * time.Minute)
	compressed := withoutAcks(produceRequest(testTopic, 0, "replaced"))
	header := batch.Plain()
	header.Codec = batch.Gzip
	records, err := batch.Build(header, batch.Record{Value: []byte("second"), Timestamp: 1_700_000_000_000})
	require.NoError(t, err)
	compressed.Topics[0].Partitions[0].Records = records
	r.client(func(c *client) error {
		require.NoError(t, c.send(withoutAcks(produceRequest(testTopic, 0, "first"))))
		require.NoError(t, c.h.Sleep(c.sc, time.Minute))
		return c.send(compressed)
	})
	r.elapse(6 * time.Minute)
	require.Equal(t, []string{"first", "second"}, r.valuesFrom(1))
}

func TestBatchesWithoutAcksLeaveOtherClientsTheirMemoryInALongOutage(t *testing.T) {
	const producers, batchBytes = 50, 900 << 10 // more than the 32 MiB for requests, a quarter of which holds 9
	r := newRig(t, withoutRoom(slowBucket()))
	r.change = func(c *node.Config) {
		asServer(c, 256<<20)
		c.ObjectWAL = false
		c.WALCapacity = 32 << 20
	}
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
	r.appendValues("old")
	require.NoError(t, r.stop())
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic("awake", 1) })

	r.loseStoreFor(12 * time.Minute)
	large := strings.Repeat("x", batchBytes)
	unheard := withoutAcks(produceRequest(testTopic, 0, large))
	for range producers {
		r.client(func(c *client) error { return c.send(unheard) })
		r.elapse(10 * time.Second)
	}
	require.Less(t, writeToEach(r, []string{"awake"}, large, 0), time.Second)
	r.client(func(c *client) error {
		require.NoError(t, c.send(unheard))
		require.NoError(t, c.h.Sleep(c.sc, 5*time.Second))
		_, err := c.receive()
		assert.Error(t, err)
		assert.NotErrorIs(t, err, host.ErrTimeout, "only the end of its connection tells this producer")
		return nil
	})
	r.elapse(5 * time.Minute)
	require.EqualValues(t, 1+9, r.appendValues("next"))
}

func TestNoRequestFailsBecauseADormantPartitionWakesSlowly(t *testing.T) {
	// Each asks about partition 0 of all topics at once, and returns the error code for the last.
	requests := map[string]func(*rig, []string) int16{
		"Fetch": func(r *rig, topics []string) int16 {
			req := fetchRequest(0, 0)
			asked := req.Topics[0].Partitions
			for _, topic := range topics[1:] {
				req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: asked})
			}
			return roundTrip[*kmsg.FetchResponse](r, req).Topics[len(topics)-1].Partitions[0].ErrorCode
		},
		"ListOffsets": func(r *rig, topics []string) int16 {
			req := &kmsg.ListOffsetsRequest{Version: 6, ReplicaID: -1}
			asked := []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: 1}}
			for _, topic := range topics {
				req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: asked})
			}
			return roundTrip[*kmsg.ListOffsetsResponse](r, req).Topics[len(topics)-1].Partitions[0].ErrorCode
		},
		"DeleteRecords": func(r *rig, topics []string) int16 {
			req := &kmsg.DeleteRecordsRequest{Version: 1, TimeoutMillis: 30_000}
			asked := []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}
			for _, topic := range topics {
				req.Topics = append(req.Topics, kmsg.DeleteRecordsRequestTopic{Topic: topic, Partitions: asked})
			}
			return roundTrip[*kmsg.DeleteRecordsResponse](r, req).Topics[len(topics)-1].Partitions[0].ErrorCode
		},
		"DescribeProducers": func(r *rig, topics []string) int16 {
			req := &kmsg.DescribeProducersRequest{}
			for _, topic := range topics {
				req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: []int32{0}})
			}
			return roundTrip[*kmsg.DescribeProducersResponse](r, req).Topics[len(topics)-1].Partitions[0].ErrorCode
		},
	}
	slow := withoutRoom(slowBucket())
	slow.Store.Latency = sim.Latency{Min: 600 * time.Millisecond, Max: 600 * time.Millisecond}
	for name, ask := range requests {
		t.Run(name, func(t *testing.T) {
			r, topics := idleTopics(t, slow, true, 20)
			require.Equal(t, len(topics), dormantOn(r.node))
			began := r.w.Now()
			require.Zero(t, ask(r, topics))
			require.Less(t, r.w.Now().Sub(began), 10*time.Second, "they wake together")
		})
	}
}
