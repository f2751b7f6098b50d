//go:build integration && soak

package jepsen

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// soakTopic is written round-robin on a fixed schedule by one idempotent producer, so the timestamp and value at every
// offset are known without a history.
type soakTopic struct {
	name       string
	partitions int64
	interval   time.Duration // between two records of the topic
	valueBytes int
	retention  time.Duration // 0 is unlimited

	start time.Time
	acked []atomic.Int64 // end offset of each partition
}

func (t *soakTopic) timestamp(partition int32, offset int64) time.Time {
	return t.start.Add(time.Duration(offset*t.partitions+int64(partition)) * t.interval).Truncate(time.Millisecond)
}

// value is incompressible and unique to its position.
func (t *soakTopic) value(partition int32, offset int64) []byte {
	var seed [32]byte
	copy(seed[:], fmt.Sprint(t.name, partition, offset))
	value := make([]byte, t.valueBytes)
	_, _ = rand.NewChaCha8(seed).Read(value) // never fails
	return value
}

func (t *soakTopic) expired(partition int32, offset int64) bool {
	return t.retention > 0 && time.Since(t.timestamp(partition, offset)) >= t.retention
}

// produce writes the records that are due until end, and checks the offset that each is acknowledged at.
func (t *soakTopic) produce(ctx context.Context, client *kgo.Client, end time.Time, fail func(error)) {
	for n := int64(0); ctx.Err() == nil; n++ {
		partition, offset := int32(n%t.partitions), n/t.partitions
		due := t.timestamp(partition, offset)
		if due.After(end) {
			return
		}
		if wait := time.Until(due); wait > 0 {
			time.Sleep(max(wait, 100*time.Millisecond))
		}
		record := &kgo.Record{Topic: t.name, Partition: partition, Timestamp: due, Value: t.value(partition, offset)}
		client.Produce(ctx, record, func(r *kgo.Record, err error) {
			if err != nil || r.Offset != offset {
				fail(fmt.Errorf("produce %s/%d offset %d: got offset %d, error %v", t.name, partition, offset, r.Offset, err))
				return
			}
			t.acked[partition].Store(offset + 1)
		})
	}
}

type soakPartition struct {
	topic *soakTopic
	index int32
}

// soakReader reads all topics from their start and verifies every record.
type soakReader struct {
	client  *kgo.Client
	topics  map[string]*soakTopic
	next    map[soakPartition]int64
	records int64
}

func newSoakReader(brokers []string, topics []*soakTopic) (*soakReader, error) {
	r := &soakReader{topics: map[string]*soakTopic{}, next: map[soakPartition]int64{}}
	var names []string
	for _, t := range topics {
		r.topics[t.name], names = t, append(names, t.name)
	}
	var err error
	r.client, err = kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(names...),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond), kgo.FetchMinBytes(64<<10))
	return r, err
}

// catchUp reads until it has seen every unexpired record that was acknowledged before the call.
func (r *soakReader) catchUp(ctx context.Context) error {
	ends := map[soakPartition]int64{}
	for _, t := range r.topics {
		for i := range t.acked {
			ends[soakPartition{t, int32(i)}] = t.acked[i].Load()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, restMax)
	defer cancel()
	for p, end := range ends {
		for r.next[p] < end && !p.topic.expired(p.index, end-1) {
			if err := r.poll(ctx); err != nil {
				return fmt.Errorf("%w (%s/%d is at offset %d of %d)", err, p.topic.name, p.index, r.next[p], end)
			}
		}
	}
	return nil
}

func (r *soakReader) poll(ctx context.Context) error {
	fetches := r.client.PollFetches(ctx)
	for record := range fetches.RecordsAll() {
		p, problem := soakPartition{r.topics[record.Topic], record.Partition}, ""
		switch {
		case record.Offset < r.next[p]:
			problem = "duplicated or reordered record"
		case record.Offset > r.next[p] && !p.topic.expired(p.index, record.Offset-1):
			problem = "unexpired records are missing"
		case !bytes.Equal(record.Value, p.topic.value(p.index, record.Offset)):
			problem = "wrong value"
		}
		if problem != "" {
			return fmt.Errorf("%s/%d offset %d, expected %d: %s", record.Topic, p.index, record.Offset, r.next[p], problem)
		}
		r.next[p] = record.Offset + 1
		r.records++
	}
	return fetches.Err()
}
