package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/omb"
)

const (
	// backlogBytes is weir's whole memory, so at least half of a backlog comes from the object store.
	backlogBytes = 1 << 30
	// backlogTimeout allows for a million requests of one record each.
	backlogTimeout = 30 * time.Minute
)

// reportConsume measures how fast one consumer reads a backlog that each load has written.
func (c comparison) reportConsume(ctx context.Context, loads []omb.TunedLoad) error {
	for _, load := range loads {
		name := "consuming " + load.Name
		if load.InFlight == 1 {
			name = "consuming " + bytesText(load.Size) + ", single-record batches"
		}
		runs, err := c.compareConsume(ctx, load)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "bench: %s: %v\n", name, err)
			runs = make([][]figures, len(c.contenders))
		}
		c.report(c.row(name, byteRate(load), runs, weirIndex, kafkaIndex),
			c.row(name, cpuPerRecord, runs, weirIndex, kafkaIndex))
	}
	return nil
}

func (c comparison) compareConsume(ctx context.Context, load omb.TunedLoad) ([][]figures, error) {
	ctx, cancel := context.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	b := backlog{fmt.Sprint("backlog-", load.Partitions), load}
	contenders := c.contenders[:fsyncIndex]
	for _, on := range contenders {
		if err := on.checkRunning(); err != nil {
			return nil, fmt.Errorf("%s: %w", on.name, err)
		}
		producer, err := newBacklogProducer(on.server.addr, b.batching()...)
		if err != nil {
			return nil, err
		}
		defer producer.Close()
		defer kadm.NewClient(producer).DeleteTopic(ctx, b.topic) //nolint:errcheck // it only frees disk space early
		if err := b.write(ctx, producer); err != nil {
			return nil, fmt.Errorf("%s: %w", on.name, err)
		}
	}
	for range c.rounds { // one read has too few requests to warm up the JIT compiler
		if _, err := b.read(ctx, contenders[kafkaIndex].server); err != nil {
			return nil, fmt.Errorf("%s: %w", contenders[kafkaIndex].name, err)
		}
	}
	return c.inTurn(ctx, contenders, func(on contender) (figures, error) {
		c.awaitIdle()
		return b.read(ctx, on.server)
	}), nil
}

func newBacklogProducer(addr string, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0), kgo.MaxBufferedRecords(1<<19), kgo.MaxBufferedBytes(32<<20))...)
}

// backlog is a topic with backlogBytes of a load's records.
type backlog struct {
	topic string
	load  omb.TunedLoad
}

func (b backlog) records() int { return backlogBytes / b.load.Size }

// batching gives each record its own batch if the load has one in flight, without taking as long as that would.
func (b backlog) batching() []kgo.Opt {
	if b.load.InFlight == 0 {
		return nil
	}
	return []kgo.Opt{
		kgo.ProducerBatchMaxBytes(int32(b.load.Size * 3 / 2)), kgo.DisableIdempotentWrite(),
		kgo.MaxProduceRequestsInflightPerBroker(64),
	}
}

func (b backlog) write(ctx context.Context, producer *kgo.Client) error {
	if _, err := kadm.NewClient(producer).CreateTopic(ctx, int32(b.load.Partitions), 1, nil, b.topic); err != nil {
		return err
	}
	value := make([]byte, b.load.Size)
	rand.Read(value)
	outcome := kgo.AbortingFirstErrPromise(producer)
	for range b.records() {
		producer.Produce(ctx, &kgo.Record{Topic: b.topic, Value: value}, outcome.Promise())
	}
	return outcome.Err()
}

// read consumes the whole backlog with a new client that has franz-go's default fetch sizes.
func (b backlog) read(ctx context.Context, s *server) (figures, error) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.ConsumeTopics(b.topic))
	if err != nil {
		return figures{}, err
	}
	defer consumer.Close()
	before, beforeErr := s.cpu()
	began := time.Now()
	for left := b.records(); left > 0; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return figures{}, err
		}
		left -= fetches.NumRecords()
	}
	elapsed, records := time.Since(began), float64(b.records())
	after, afterErr := s.cpu()
	return figures{
		recordsPerSecond: records / elapsed.Seconds(), cpuMicrosPerRecord: float64((after - before).Microseconds()) / records,
	}, errors.Join(beforeErr, afterErr)
}
