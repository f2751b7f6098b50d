package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// eventsClient writes and checks fixtureTopic, in which each record's value names its partition and offset.
type eventsClient struct {
	*kgo.Client
	t     *testing.T
	ctx   context.Context
	seeds []string
	shift time.Duration // of record timestamps, to match the brokers' clocks
}

func newEventsClient(t *testing.T, seeds []string, opts ...kgo.Opt) eventsClient {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond), kgo.RequestRetries(1000),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), upgradeTimeout)
	t.Cleanup(cancel)
	t.Cleanup(cl.Close)
	return eventsClient{Client: cl, t: t, ctx: ctx, seeds: seeds}
}

func eventValue(partition int32, offset int64) string { return fmt.Sprintf("%d/%d", partition, offset) }

// produce appends the records [from, to) to every partition, idempotently.
func (c eventsClient) produce(from, to int64) error {
	var records []*kgo.Record
	for offset := from; offset < to; offset++ {
		for p := range int32(fixturePartitions) {
			records = append(records, &kgo.Record{
				Topic: fixtureTopic, Partition: p, Value: []byte(eventValue(p, offset)), Timestamp: time.Now().Add(c.shift),
			})
		}
	}
	return c.ProduceSync(c.ctx, records...).FirstErr()
}

// requireRecords checks that every partition holds the records [0, end), in order and once each.
func (c eventsClient) requireRecords(end int64, opts ...kgo.Opt) {
	reader := newEventsClient(c.t, c.seeds, append(opts, kgo.ConsumeTopics(fixtureTopic))...)
	defer reader.Close()
	var next [fixturePartitions]int64
	for left := fixturePartitions * end; left > 0; {
		fetches := reader.PollFetches(c.ctx)
		require.NoError(c.t, fetches.Err(), "read up to %v of %d", next, end)
		for r := range fetches.RecordsAll() {
			require.Less(c.t, r.Offset, end)
			require.Equal(c.t, next[r.Partition], r.Offset)
			require.Equal(c.t, eventValue(r.Partition, r.Offset), string(r.Value))
			next[r.Partition]++
			left--
		}
	}
}

func (c eventsClient) requireCommitted(group string, offset int64) {
	got, err := kadm.NewClient(c.Client).FetchOffsets(c.ctx, group)
	// franz-go does not retry FindCoordinator on an idle connection that a restart closed: at most one per address.
	for stale := 2 * len(c.seeds); stale > 0 && errors.Is(err, io.EOF); stale-- {
		got, err = kadm.NewClient(c.Client).FetchOffsets(c.ctx, group)
	}
	require.NoError(c.t, err)
	for p := range int32(fixturePartitions) {
		require.Equal(c.t, offset, got[fixtureTopic][p].At, "group %s, partition %d", group, p)
	}
}

// requireDeduplicated resends a partition's last batch, as a producer that missed the response does.
func (c eventsClient) requireDeduplicated(partition int32) {
	topics, err := kadm.NewClient(c.Client).ListTopics(c.ctx, fixtureTopic)
	require.NoError(c.t, err)
	topic := topics[fixtureTopic]
	leader := c.Broker(int(topic.Partitions[partition].Leader))

	fetch, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = partition, fixtureRecords-1, 1<<20
	fetch.MinBytes, fetch.MaxWaitMillis = 1, int32(upgradeTimeout.Milliseconds())
	fetch.Topics = []kmsg.FetchRequestTopic{
		{Topic: fixtureTopic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{part}},
	}
	fetched, err := fetch.RequestWith(c.ctx, leader)
	require.NoError(c.t, err)
	var batch kmsg.RecordBatch
	require.NoError(c.t, batch.ReadFrom(fetched.Topics[0].Partitions[0].RecordBatches))
	stored := batch.FirstOffset
	batch.FirstOffset = 0

	produce := kmsg.NewPtrProduceRequest()
	produce.Topics = []kmsg.ProduceRequestTopic{{Topic: fixtureTopic, TopicID: topic.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch.AppendTo(nil)}}}}
	produced, err := produce.RequestWith(c.ctx, leader)
	require.NoError(c.t, err)
	require.Zero(c.t, produced.Topics[0].Partitions[0].ErrorCode)
	require.Equal(c.t, stored, produced.Topics[0].Partitions[0].BaseOffset)
}
