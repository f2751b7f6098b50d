package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/harness/mems3"
)

const (
	smallRecord, smallRate = 1024, 5000 // bytes, and records per second
	fastProducers          = 8
)

// objectWALLoad is one row of the object WAL's table.
type objectWALLoad struct {
	name       string
	partitions int
	run        func(*objectWALRun, context.Context) error
}

var objectWALLoads = []objectWALLoad{
	{"one record in flight", 1, (*objectWALRun).oneInFlight},
	{"5,000 x 1 KiB a second, end to end", 16, (*objectWALRun).endToEnd},
	{"one producer of 4 KiB records", 16, atFullSpeed(1)},
	{"eight producers of 4 KiB records", 16, atFullSpeed(fastProducers)},
}

// objectWALRun is one load under one commit policy, on a store and a server of its own.
type objectWALRun struct {
	o     options
	store *delayedStore
	weir  *server
	row   string // the measured cells
}

// runObjectWALProfile runs and prints the object WAL's cases that o selects.
func runObjectWALProfile(o options, dir string) (err error) {
	var weir string
	var rows []string
	for _, load := range objectWALLoads {
		for _, policy := range []string{"adaptive", "immediate"} {
			name := fmt.Sprintf("delayed store, object WAL, %s, %s", load.name, policy)
			if !strings.Contains(name, o.only) {
				continue
			}
			if weir == "" {
				if weir, err = build(dir, "./cmd/weir"); err != nil {
					return err
				}
			}
			r := &objectWALRun{o: o}
			if err := r.run(weir, dir, load, policy); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			rows = append(rows, fmt.Sprintf("| %s | `%s` | %s |", load.name, policy, r.row))
		}
	}
	if len(rows) > 0 {
		fmt.Printf("\nObject WAL on S3 behind %v to first byte and %.0f MB/s per request.\n\n", firstByte, requestRate/1e6)
		fmt.Println("| Load | Policy | p50 | p99 | MB/s | PUTs a second | Of the WAL | weir's CPU, cores |")
		fmt.Println(strings.Repeat("| --- ", 8) + "|")
		fmt.Println(strings.Join(rows, "\n"))
	}
	return nil
}

func (r *objectWALRun) run(weir, dir string, load objectWALLoad, policy string) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	data := filepath.Join(dir, "object-wal")
	defer func() { err = errors.Join(err, os.RemoveAll(data)) }()
	if r.store, err = startDelayedStore(data); err != nil {
		return err
	}
	defer r.store.Close()
	argv, err := r.store.serverCommand(r.o, weir, data, "--wal", "object", "--wal-commit", policy)
	if err != nil {
		return err
	}
	if r.weir, err = start("weir", launch.WeirReady, argv...); err != nil {
		return err
	}
	defer r.weir.Kill()
	if err := createTopic(r.weir.addr, liveTopic, load.partitions); err != nil {
		return err
	}
	return load.run(r, ctx)
}

// measure runs work twice, to warm up and to fill the row. work gets a scale of its length, and returns the latency
// of each record of size bytes.
func (r *objectWALRun) measure(size int, work func(scale int) (latencies, error)) error {
	if _, err := work(1); err != nil {
		return err
	}
	scale := 10
	if r.o.short {
		scale = 4
	}
	began, counts := time.Now(), r.store.Counts()
	before, beforeErr := r.weir.cpu()
	took, workErr := work(scale)
	seconds := time.Since(began).Seconds()
	counts = r.store.Counts().Since(counts)
	after, afterErr := r.weir.cpu()
	r.row = fmt.Sprintf("%.0f ms | %.0f ms | %.2f | %.1f | %.1f | %.2f", took.percentile(50).Seconds()*1e3,
		took.p99().Seconds()*1e3, float64(len(took)*size)/seconds/1e6, float64(counts.Of(mems3.Put).Requests)/seconds,
		float64(counts[mems3.Request{Kind: mems3.Put, Prefix: "wal"}].Requests)/seconds, (after-before).Seconds()/seconds)
	return errors.Join(beforeErr, workErr, afterErr)
}

func (r *objectWALRun) oneInFlight(ctx context.Context) error {
	client, err := newStoreProducer(r.weir.addr, liveTopic)
	if err != nil {
		return err
	}
	defer client.Close()
	return r.measure(smallRecord, func(scale int) (all latencies, _ error) {
		for range 10 * scale {
			took, err := produceSized(ctx, client, 1, smallRecord, nil)
			if err != nil {
				return nil, err
			}
			all = append(all, took...)
		}
		return all, nil
	})
}

func (r *objectWALRun) endToEnd(ctx context.Context) error {
	producer, producerErr := newStoreProducer(r.weir.addr, liveTopic)
	consumer, consumerErr := newStoreConsumer(r.weir.addr, liveTopic)
	if err := errors.Join(producerErr, consumerErr); err != nil {
		return err
	}
	defer producer.Close()
	defer consumer.Close()
	consumer.size = smallRecord
	return r.measure(smallRecord, func(seconds int) (took latencies, _ error) {
		var wg sync.WaitGroup
		n := seconds * smallRate
		wg.Go(func() {
			consumerErr = consumer.consume(ctx, n, func(rec *kgo.Record) { took = append(took, age(rec)) })
		})
		if _, err := produceSized(ctx, producer, n, smallRecord, newPacer(smallRate*smallRecord)); err != nil {
			return nil, err
		}
		wg.Wait()
		return took, consumerErr
	})
}

func atFullSpeed(producers int) func(*objectWALRun, context.Context) error {
	return func(r *objectWALRun, ctx context.Context) error { return r.fullSpeed(ctx, producers) }
}

// fullSpeed warms up with 256 MiB, about what the server keeps pending upload, so that its rate is a sustained one.
func (r *objectWALRun) fullSpeed(ctx context.Context, producers int) error {
	clients := make([]*kgo.Client, producers)
	for i := range clients {
		client, err := newStoreProducer(r.weir.addr, liveTopic)
		if err != nil {
			return err
		}
		defer client.Close()
		clients[i] = client
	}
	return r.measure(storeRecord, func(scale int) (latencies, error) {
		var wg sync.WaitGroup
		took, errs := make([]latencies, len(clients)), make([]error, len(clients))
		for i, client := range clients {
			wg.Go(func() { took[i], errs[i] = produce(ctx, client, scale*(256<<20)/storeRecord/len(clients), nil) })
		}
		wg.Wait()
		return slices.Concat(took...), errors.Join(errs...)
	})
}
