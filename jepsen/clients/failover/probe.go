package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/jepsen/clients/internal/kafkaapp"
)

type topicPartition struct {
	topic     string
	partition int32
}

// awaitLeaders returns once survivors have answered ListOffsets for all partitions of the lost broker. It asks each
// survivor directly, so the time does not depend on how a client refreshes its metadata.
func awaitLeaders(ctx context.Context, survivors []*kgo.Broker, topics []string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan []topicPartition)
	for _, survivor := range survivors {
		go func() {
			for {
				select {
				case answers <- servedBy(ctx, survivor, topics):
					time.Sleep(pollInterval)
				case <-ctx.Done():
					return
				}
			}
		}()
	}
	served := map[topicPartition]bool{}
	for want := lostPartitions * len(topics); len(served) < want; {
		select {
		case answer := <-answers:
			for _, partition := range answer {
				served[partition] = true
			}
		case <-ctx.Done():
			return fmt.Errorf("only %d of %d partitions got a new leader within -wait", len(served), want)
		}
	}
	return nil
}

// servedBy returns those of the lost broker's partitions that a survivor now leads.
func servedBy(ctx context.Context, survivor *kgo.Broker, topics []string) []topicPartition {
	request := kmsg.NewPtrListOffsetsRequest()
	for _, name := range topics {
		topic := kmsg.ListOffsetsRequestTopic{Topic: name}
		for partition := range int32(lostPartitions) {
			latest := kmsg.ListOffsetsRequestTopicPartition{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: -1}
			topic.Partitions = append(topic.Partitions, latest)
		}
		request.Topics = append(request.Topics, topic)
	}
	response, err := request.RequestWith(ctx, survivor)
	if err != nil {
		return nil // the caller asks again
	}
	var served []topicPartition
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			if partition.ErrorCode == 0 {
				served = append(served, topicPartition{topic.Topic, partition.Partition})
			}
		}
	}
	return served
}

// readLog returns the committed records of each partition of a topic.
func readLog(ctx context.Context, c *cluster, topic string) (logs [partitions][]kafkaapp.Stored, err error) {
	// Without the control records, the reader could not tell that it has reached the end of a transactional log.
	reader, err := newAdmin(c, nil, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(pollInterval), kgo.FetchMaxPartitionBytes(16<<20))
	if err != nil {
		return logs, err
	}
	defer reader.Close()
	ends, err := reader.ListCommittedOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return logs, err
	}
	var next [partitions]int64
	for partition := range int32(partitions) {
		for next[partition] < ends[topic][partition].Offset {
			fetches := reader.raw.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return logs, err
			}
			fetches.EachRecord(func(r *kgo.Record) {
				next[r.Partition] = r.Offset + 1
				if !r.Attrs.IsControl() {
					logs[r.Partition] = append(logs[r.Partition], kafkaapp.Decode(r.Partition, r.Offset, r.Value))
				}
			})
		}
	}
	return logs, nil
}
