package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/internal/bench/omb"
)

// consumedBytes is weir's whole memory, so at least half of a backlog comes from the object store.
const consumedBytes = 1 << 30

// reportConsume measures how fast one consumer reads a backlog that each load has written.
func (c comparison) reportConsume(ctx context.Context, loads []omb.TunedLoad) error {
	for _, load := range loads {
		name := "consuming " + load.Name
		if load.InFlight == 1 {
			name = fmt.Sprintf("consuming %d KiB, single-record batches", load.Size>>10)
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
	b := backlog{fmt.Sprint("backlog-", load.Partitions), load, consumedBytes}
	contenders := c.contenders[:fsyncIndex]
	for _, on := range contenders {
		if err := on.checkRunning(); err != nil {
			return nil, fmt.Errorf("%s: %w", on.name, err)
		}
		producer, err := b.newProducer(on.addr())
		if err != nil {
			return nil, err
		}
		defer producer.Close()
		defer func() { // this only frees disk space early
			_, _ = kadm.NewClient(producer).DeleteTopic(ctx, b.topic)
			_, _ = kafkaops.PurgeTopic(ctx, producer, b.topic, "")
		}()
		if err := b.write(ctx, producer); err != nil {
			return nil, fmt.Errorf("%s: %w", on.name, err)
		}
	}
	for range c.rounds { // one read has too few requests to warm up the JIT compiler
		if _, err := timeRead(ctx, b, contenders[kafkaIndex]); err != nil {
			return nil, fmt.Errorf("%s: %w", contenders[kafkaIndex].name, err)
		}
	}
	return c.inTurn(ctx, contenders, func(on contender) (figures, error) {
		c.awaitIdle()
		return timeRead(ctx, b, on)
	}), nil
}

func timeRead(ctx context.Context, b backlog, on contender) (figures, error) {
	before, beforeErr := on.cpuTime()
	elapsed, err := consume(ctx, on.addr(), b.topic, b.records())
	after, afterErr := on.cpuTime()
	if err := errors.Join(beforeErr, err, afterErr); err != nil {
		return figures{}, err
	}
	records := float64(b.records())
	return figures{
		recordsPerSecond: records / elapsed.Seconds(), cpuMicrosPerRecord: float64((after - before).Microseconds()) / records,
	}, nil
}
