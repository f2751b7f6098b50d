package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/internal/bench/rig"
	"github.com/weirmq/weir/jepsen/clients/internal/stock"
)

const (
	// fillTime is how long a server is written to before it is killed. It is independent of -window, because it decides
	// into how many WAL objects the records go: about 200 with the default budget.
	fillTime = 20 * time.Second
	// settleTime lets background work end: the trim after the last upload, and any reads after a restart.
	settleTime    = 3 * time.Second
	uploadTimeout = 2 * time.Minute
	pendingMetric = "weir_upload_pending_bytes"
)

// restartIdle kills a server that has uploaded all of 100 MB, and counts the GETs of its restart.
func (t *targetsTable) restartIdle(ctx context.Context, _ string) (outcome, error) {
	const idlePartitions = 30
	server, err := t.start(t.store)
	if err != nil {
		return "", err
	}
	defer server.Close()
	if err := createTopic(ctx, server.Kafka, "idle", idlePartitions); err != nil {
		return "", err
	}
	if err := fill(ctx, server, 1, 100e6); err != nil {
		return "", err
	}
	if err := awaitPending(ctx, server, 0); err != nil {
		return "", err
	}
	pause(ctx, settleTime)
	server.Kill()
	before, began := server.Store.Counts(), time.Now()
	if err := server.Restart(); err != nil {
		return "", err
	}
	ready := time.Since(began)
	pause(ctx, settleTime)
	gets := server.Store.Counts().Since(before).Of(mems3.Get)
	text := fmt.Sprintf("%d GETs of %.1f MB; ready in %.1f s", gets.Requests, float64(gets.Bytes)/1e6, ready.Seconds())
	return outcome(text), nil
}

// restartPending kills a server whose uploads the store has refused, and times the restart once the store takes them.
func (t *targetsTable) restartPending(ctx context.Context, _ string) (outcome, error) {
	const partitions = 48
	server, err := t.start(t.store)
	if err != nil {
		return "", err
	}
	defer server.Close()
	server.Store.Refuse(func(r mems3.Request) bool {
		return r.Kind == mems3.Put && r.Prefix != "wal" && r.Prefix != "clusters"
	})
	if err := fill(ctx, server, partitions, 150e6); err != nil {
		return "", err
	}
	pending, err := server.Metric(pendingMetric)
	if err != nil {
		return "", err
	}
	server.Kill()
	server.Store.Refuse(nil)
	before, began := server.Store.Counts(), time.Now()
	if err := server.Restart(); err != nil {
		return "", err
	}
	ready := time.Since(began)
	if err := awaitPending(ctx, server, pending/10); err != nil {
		return "", err
	}
	text := fmt.Sprintf("Ready in %.1f s; %.0f MB were pending, and nine tenths were uploaded after %.1f s and %d GETs",
		ready.Seconds(), pending/1e6, time.Since(began).Seconds(), server.Store.Counts().Since(before).Of(mems3.Get).Requests)
	return outcome(text), nil
}

// fill writes so many bytes to a new topic, evenly over fillTime.
func fill(ctx context.Context, server *rig.Server, partitions, bytes int) error {
	const size = 10_000
	plan := loadgen.Plan{
		Rate:     loadgen.FixedRate(bytes / size / int(fillTime.Seconds())),
		Payloads: loadgen.TextPayloads(size), Duration: fillTime,
	}
	topic := stock.Topic{Addr: server.Kafka, Partitions: partitions, Keyed: true, Size: size}
	res, err := loadgen.Run(ctx, plan, stock.Kafka(stock.FranzGo, topic))
	if err := errors.Join(err, res.Err(), ctx.Err()); err != nil {
		return err
	}
	if left := res.Unsent + res.Unacknowledged; left > 0 {
		return fmt.Errorf("the server did not take %d of the records before it was to be killed", left)
	}
	return nil
}

// awaitPending waits until at most so many bytes are pending upload.
func awaitPending(ctx context.Context, server *rig.Server, bytes float64) error {
	var scrapeErr error
	err := server.Await(ctx, uploadTimeout, func() bool {
		var pending float64
		if pending, scrapeErr = server.Metric(pendingMetric); scrapeErr != nil || pending <= bytes {
			return true
		}
		time.Sleep(100 * time.Millisecond) // a scrape takes processor time from the uploads
		return false
	})
	if err := errors.Join(err, scrapeErr); err != nil {
		return fmt.Errorf("wait for the uploads: %w", err)
	}
	return nil
}

func createTopic(ctx context.Context, addr, name string, partitions int32) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, partitions, -1, nil, name)
	return err
}

// pause sleeps until the time is over or ctx ends.
func pause(ctx context.Context, length time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(length):
	}
}
