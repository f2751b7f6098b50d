package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim"
)

// dormantRig is a server that leaves every idle partition dormant, as one without memory to spare does.
type dormantRig struct{ *rig }

// eachDormantRig runs a test on both kinds of WAL, with one partition that has the given settings.
func eachDormantRig(t *testing.T, settings map[string]string, test func(*testing.T, dormantRig)) {
	for _, objectWAL := range []bool{false, true} {
		t.Run(fmt.Sprint("object WAL ", objectWAL), func(t *testing.T) {
			r := dormantRig{newRig(t, sim.Config{Seed: 1, Log: logTo, AlwaysBuggify: []string{"broker.dormant.all"}})}
			r.change = func(c *node.Config) { c.ObjectWAL = objectWAL }
			require.NoError(t, r.boot())
			req := createRequest(testTopic, 1)
			for name, value := range settings {
				setting := kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value}
				req.Topics[0].Configs = append(req.Topics[0].Configs, setting)
			}
			require.Zero(t, roundTrip[*kmsg.CreateTopicsResponse](r.rig, req).Topics[0].ErrorCode)
			test(t, r)
		})
	}
}

func dormantOn(n *node.Node) int { return int(n.Broker().Counters().DormantPartitions.Load()) }

// crashWhenUploaded restarts the server with nothing pending upload.
func (r dormantRig) crashWhenUploaded() {
	r.elapse(2 * time.Second)
	r.m.KillWith(sim.LoseUnsynced)
	require.NoError(r.t, r.boot())
}

func (r dormantRig) listOffset(timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	asked := []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}
	req := &kmsg.ListOffsetsRequest{
		Version: 6, ReplicaID: -1, IsolationLevel: 1,
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: testTopic, Partitions: asked}},
	}
	found := roundTrip[*kmsg.ListOffsetsResponse](r.rig, req).Topics[0].Partitions[0]
	require.Zero(r.t, found.ErrorCode)
	return found
}

func (r dormantRig) epochEnd(epoch int32) [2]int64 {
	asked := []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: epoch}}
	req := &kmsg.OffsetForLeaderEpochRequest{
		Version: 3, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: testTopic, Partitions: asked}},
	}
	found := roundTrip[*kmsg.OffsetForLeaderEpochResponse](r.rig, req).Topics[0].Partitions[0]
	require.Zero(r.t, found.ErrorCode)
	return [2]int64{int64(found.LeaderEpoch), found.EndOffset}
}

func (r dormantRig) logSize() int64 {
	resp := roundTrip[*kmsg.DescribeLogDirsResponse](r.rig, &kmsg.DescribeLogDirsRequest{Version: 2})
	return resp.Dirs[0].Topics[0].Partitions[0].Size
}

func TestADormantPartitionAnswersAsAnOpenOne(t *testing.T) {
	eachDormantRig(t, nil, func(t *testing.T, r dormantRig) {
		r.appendValues("a", "b") // in leader epoch 0
		r.crashWhenUploaded()
		r.appendValues("c") // in 1
		r.crashWhenUploaded()
		r.crashWhenUploaded()
		for _, dormant := range []int{1, 0} {
			assert.EqualValues(t, 0, r.listOffset(-2).Offset)
			assert.EqualValues(t, 0, r.listOffset(-2).LeaderEpoch)
			assert.EqualValues(t, 3, r.listOffset(-1).Offset)
			assert.EqualValues(t, 3, r.listOffset(-1).LeaderEpoch)
			assert.Equal(t, [2]int64{1, 3}, r.epochEnd(1))
			assert.Equal(t, [2]int64{1, 3}, r.epochEnd(2))
			assert.Equal(t, [2]int64{3, 3}, r.epochEnd(3))
			assert.Equal(t, [2]int64{-1, -1}, r.epochEnd(4))
			assert.EqualValues(t, len(build("a", "b"))+len(build("c")), r.logSize())
			assert.Empty(t, r.valuesFrom(3))
			require.Equal(t, dormant, dormantOn(r.node))
			assert.Equal(t, [2]int64{0, 2}, r.epochEnd(0), "this wakes the partition")
		}
		r.crashWhenUploaded()
		require.Equal(t, 1, dormantOn(r.node))
		require.Equal(t, []string{"a", "b", "c"}, r.valuesFrom(0))
	})
}

func TestALongPollOnADormantPartitionGetsTheFirstAppend(t *testing.T) {
	eachDormantRig(t, nil, func(t *testing.T, r dormantRig) {
		r.client(func(consumer *client) error {
			req := fetchRequest(0, 0)
			req.MaxWaitMillis = 30_000
			began := consumer.h.Now()
			require.NoError(t, consumer.send(req))
			require.NoError(t, consumer.h.Sleep(consumer.sc, 3*time.Second))
			require.Equal(t, 1, dormantOn(r.node))
			producer := &client{h: consumer.h, sc: consumer.sc}
			defer producer.close()
			_, err := producer.produce(0, "first")
			require.NoError(t, err)
			resp, err := consumer.receive()
			require.NoError(t, err)
			values, err := decode(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
			require.Equal(t, []string{"first"}, values)
			require.Less(t, consumer.h.Now().Sub(began), 4*time.Second)
			return err
		})
	})
}

func TestAnAppendWaitsForASlowWake(t *testing.T) {
	slow := slowBucket()
	slow.AlwaysBuggify = []string{"broker.dormant.all"}
	slow.Store.Latency.Min = 800 * time.Millisecond
	slow.Store.Latency.Max = slow.Store.Latency.Min
	r := newRig(t, slow)
	r.change = func(c *node.Config) { c.ObjectWAL = true }
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
	r.appendValues("before")
	require.NoError(t, r.stop())
	require.NoError(t, r.boot())
	require.Equal(t, 1, dormantOn(r.node))
	r.client(func(c *client) error {
		_, err := c.produce(0, "sent once")
		return err
	})
}

func TestAWokenPartitionRecognizesARetry(t *testing.T) {
	eachDormantRig(t, nil, func(t *testing.T, r dormantRig) {
		for range 2 {
			require.Equal(t, 1, dormantOn(r.node))
			require.Zero(t, r.produceAs(batch.Options{ProducerID: 7}, nil, 9, "once"))
			r.crashWhenUploaded()
			r.crashWhenUploaded()
		}
		require.Equal(t, []string{"once"}, r.valuesFrom(0))
	})
}

func TestAPartitionWithAnOpenTransactionIsNotDormant(t *testing.T) {
	eachDormantRig(t, nil, func(t *testing.T, r dormantRig) {
		w := r.newTransactor("writer", true)
		require.Zero(t, w.write("undecided"))
		r.crashWhenUploaded()
		require.Zero(t, dormantOn(r.node))
		require.Zero(t, r.listOffset(-1).Offset)
		require.Zero(t, w.end(true))
		r.crashWhenUploaded()
		require.Equal(t, 1, dormantOn(r.node))
		require.EqualValues(t, 2, r.listOffset(-1).Offset)
	})
}

func TestADormantPartitionWakesWhenItsOldestRecordExpires(t *testing.T) {
	eachDormantRig(t, map[string]string{"retention.ms": "600000"}, func(t *testing.T, r dormantRig) {
		// They share an object, whose largest timestamp therefore tells nothing about the first two.
		r.client(func(c *client) error {
			for _, age := range []time.Duration{9 * time.Minute, 7 * time.Minute, 0} {
				b, err := batch.Build(batch.Plain(), batch.Record{Timestamp: c.h.Wall().Add(-age).UnixMilli()})
				require.NoError(t, err)
				req := produceRequest(testTopic, 0, "replaced")
				req.Topics[0].Partitions[0].Records = b
				_, err = c.do(req)
				require.NoError(t, err)
			}
			return nil
		})
		for expired := range int64(2) {
			r.crashWhenUploaded()
			r.elapse(45 * time.Second)
			require.Equal(t, expired, r.listOffset(-2).Offset)
			require.Equal(t, 1, dormantOn(r.node))
			r.elapse(25 * time.Second)
			require.Equal(t, expired+1, r.listOffset(-2).Offset)
			r.elapse(48 * time.Second)
		}
	})
}

// serverWithoutRoom is an objectWALServer that opens partitions only for requests.
func serverWithoutRoom(t *testing.T, partitions int32) *rig {
	r := newRig(t, withoutRoom(slowBucket()))
	r.change = func(c *node.Config) { asServer(c, 1<<30) }
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, partitions) })
	return r
}

func TestOpeningDormantPartitionsInTheBackgroundDelaysNoRestart(t *testing.T) {
	const partitions, openedAhead = 1000, 256
	r, _ := objectWALServer(t, 1<<30, partitions)
	r.client(backlog{1, firstPartitions(partitions), 10}.produce)
	r.elapse(2 * time.Minute)
	for range 12 {
		r.m.KillWith(sim.LoseUnsynced)
		began := r.w.Now()
		require.NoError(t, r.boot())
		require.Less(t, r.w.Now().Sub(began), 3*time.Second)
		require.Equal(t, partitions-openedAhead, dormantOn(r.node))
		r.elapse(5 * time.Second)
		require.Zero(t, dormantOn(r.node))
	}
	r.client(func(*client) error {
		r.node.Metadata().Read(func(s *metadata.State) {
			topic, _ := s.TopicByName(testTopic)
			st, _ := s.Stream(topic.Streams[partitions-1])
			assert.LessOrEqual(t, len(st.Ranges), 9, "metadata folds the old ranges")
		})
		return nil
	})
}

func TestIdlePartitionsCostARestartNoWALEntryAndNoRange(t *testing.T) {
	const partitions, wokenTogether = 5000, 256
	r := serverWithoutRoom(t, partitions)
	r.client(backlog{1, firstPartitions(partitions), 10}.produce)
	r.elapse(2 * time.Minute)
	for restart := range 4 {
		if restart%2 == 0 {
			r.m.KillWith(sim.LoseUnsynced)
		} else {
			require.NoError(t, r.stop())
		}
		began := r.w.Now()
		require.NoError(t, r.boot())
		require.Less(t, r.w.Now().Sub(began), 3*time.Second)
		r.elapse(30 * time.Second)
		require.Equal(t, partitions, dormantOn(r.node))
		r.client(func(*client) error {
			require.Zero(t, r.node.Broker().Engine().Stats().OwingRanges)
			r.node.Metadata().Read(func(s *metadata.State) {
				topic, _ := s.TopicByName(testTopic)
				st, _ := s.Stream(topic.Streams[partitions-1])
				assert.Len(t, st.Ranges, 2, "the range with the record, and the open one")
				assert.NoError(t, s.Check())
			})
			return nil
		})
	}
	r.client(func(c *client) error {
		offset, err := c.produce(partitions/2, "next")
		assert.EqualValues(t, 1, offset)
		return err
	})
	require.Equal(t, partitions-wokenTogether, dormantOn(r.node))
}

func TestDormantPartitionsOpenInTheBackgroundAfterAFailover(t *testing.T) {
	c := newCrowdIn(t, slowBucket(), 3)
	for _, p := range c.list {
		asServer(&p.cfg, 256<<20)
	}
	c.form()
	require.NoError(t, c.client(c.list[0], func(k *client) error { return k.createTopic(testTopic, 900) }))
	c.pass(time.Second)
	victim := c.list[2]
	load := backlog{requests: 2, valueBytes: 10}
	for p := range int32(900) {
		if c.owner(victim, p) == victim {
			load.partitions = append(load.partitions, p)
		}
	}
	require.NoError(t, c.client(victim, load.produce))
	c.pass(2 * time.Minute)
	c.kill(victim)
	dormant := func() int { return dormantOn(c.list[0].node) + dormantOn(c.list[1].node) }
	for began := c.w.Now(); dormant() == 0; c.pass(10 * time.Millisecond) {
		require.Less(t, c.w.Now().Sub(began), 30*time.Second, "the failover does not open idle partitions")
	}
	c.pass(2 * time.Second)
	require.Zero(t, dormant())
	p := load.partitions[7]
	require.NoError(t, c.client(c.owner(c.list[0], p), func(k *client) error {
		offset, err := k.produce(p, "next")
		assert.EqualValues(t, 2, offset)
		return err
	}))
}

func TestAStoreOutageLeavesALimitedNumberOfPartitionsWaking(t *testing.T) {
	const partitions, wakingMax = 9000, 8192
	r := serverWithoutRoom(t, partitions)
	toEach := backlog{1, firstPartitions(partitions), 10}
	r.client(toEach.produce) // those beyond the limit wait for their turn
	r.elapse(2 * time.Minute)
	require.NoError(t, r.stop())
	require.NoError(t, r.boot())

	r.loseStoreFor(15 * time.Second)
	r.client(func(c *client) error {
		assert.Equal(t, answered(kerr.NotLeaderForPartition.Code), toEach.produce(c))
		return nil
	})
	require.Equal(t, partitions-wakingMax, dormantOn(r.node))

	r.elapse(30 * time.Second)
	r.client(toEach.produce)
	require.Zero(t, dormantOn(r.node))
	r.client(func(c *client) error {
		offset, err := c.produce(partitions/2, "third")
		assert.EqualValues(t, 2, offset, "the refused record was not appended")
		return err
	})
}

func TestADormantPartitionDoesNotWaitForAClockThatWasAhead(t *testing.T) {
	for _, timestampType := range []string{"CreateTime", "LogAppendTime"} {
		settings := map[string]string{"retention.ms": "60000", "message.timestamp.type": timestampType}
		eachDormantRig(t, settings, func(t *testing.T, r dormantRig) {
			r.m.SetWall(24 * time.Hour)
			r.elapse(5 * time.Second)
			b, err := batch.Build(batch.Plain(), batch.Record{Timestamp: r.w.Wall().Add(24 * time.Hour).UnixMilli()})
			require.NoError(t, err)
			r.client(func(c *client) error {
				req := produceRequest(testTopic, 0, "replaced")
				req.Topics[0].Partitions[0].Records = b
				_, err := c.do(req)
				return err
			})
			r.m.SetWall(0)
			r.crashWhenUploaded()
			r.elapse(5 * time.Minute)
			require.EqualValues(t, 1, r.listOffset(-2).Offset, timestampType)
		})
	}
}
