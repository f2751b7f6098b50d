package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

const storeRecord = 4096 // bytes of a value

// newStoreProducer spreads uncompressed records evenly over a topic, with the buffer size of Java's producer.
func newStoreProducer(addr, topic string) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.MaxBufferedBytes(32<<20))
}

// storeConsumer reads a topic from its start with the client's default settings and checks the offsets.
type storeConsumer struct {
	*kgo.Client
	next map[int32]int64
}

func newStoreConsumer(addr, topic string) (*storeConsumer, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics(topic))
	return &storeConsumer{client, map[int32]int64{}}, err
}

// consume shows the next n records to visit.
func (c *storeConsumer) consume(ctx context.Context, n int, visit func(*kgo.Record)) error {
	for n > 0 {
		fetches := c.PollRecords(ctx, n)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consume, with %d records left: %w", n, err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset != c.next[r.Partition] || len(r.Value) != storeRecord {
				return fmt.Errorf("partition %d: got %d bytes at offset %d, want offset %d",
					r.Partition, len(r.Value), r.Offset, c.next[r.Partition])
			}
			c.next[r.Partition]++
			n--
			visit(r)
		}
	}
	return nil
}
