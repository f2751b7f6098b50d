package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/harness/launch"
)

const (
	backlogTopic, liveTopic = "backlog", "live"

	storeWAL    = 512 << 20
	storeMemory = "2GiB"
	// The backlog is first written until it has filled the WAL so many times, and then measured for writeWindows.
	walsUnmeasured = 2
	writeWindows   = 10 // multiples of --window

	liveRate   = 40e6 // bytes per second of the live producer, and of the catch-up consumer beside it
	liveWindow = 3 * time.Second
)

// storeRun is the delayed-store profile at one partition count, on a store and a server of its own.
type storeRun struct {
	o          options
	partitions int
	argv       []string
	store      *delayedStore
	weir       *server
	walRecords int // that fill the WAL once

	writeRate, readRate, getsPerGiB, amplification float64
	diskBandwidth                                  float64
	writeP99Millis                                 float64
	backlog                                        int              // records
	baseline, disturbed                            []loadgen.Result // the windows of the live load
}

// runStoreProfile runs and prints the cases of the delayed-store profile that o selects.
func runStoreProfile(o options, dir string) error {
	var runs []*storeRun
	for _, partitions := range []int{1, 128} {
		name := "delayed store, " + count(partitions, "partition")
		if !strings.Contains(name, o.only) {
			continue
		}
		weir, err := build(dir, "./cmd/weir")
		if err != nil {
			return err
		}
		r, data := &storeRun{o: o, partitions: partitions}, filepath.Join(dir, "delayed")
		if err := errors.Join(r.run(weir, data), os.RemoveAll(data)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		runs = append(runs, r)
	}
	if len(runs) > 0 {
		printStoreTable(runs)
	}
	return runObjectWALProfile(o, dir)
}

func (r *storeRun) run(weir, dir string) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	if r.store, err = startDelayedStore(dir); err != nil {
		return err
	}
	defer r.store.Close()
	walBytes := storeWAL
	if r.o.short {
		walBytes /= 2
	}
	r.walRecords = walBytes / storeRecord
	if r.argv, err = r.store.serverCommand(r.o, weir, dir, "--wal-size", strconv.Itoa(walBytes>>20)+"MiB"); err != nil {
		return err
	}
	if r.diskBandwidth, err = syncedBandwidth(filepath.Dir(dir), 2*r.o.window); err != nil {
		return err
	}
	for _, phase := range []func(context.Context) error{r.writeBacklog, r.catchUp, r.catchUpBesideLiveLoad} {
		if r.weir, err = start("weir", launch.WeirReady, r.argv...); err != nil { // with cold caches
			return err
		}
		err := phase(ctx)
		if err = errors.Join(err, r.weir.Stop(serverTimeout)); err != nil {
			return err
		}
	}
	return nil
}

// serverCommand returns the command line of a server on s, with its data under dir.
func (s *delayedStore) serverCommand(o options, weir, dir string, flags ...string) ([]string, error) {
	argv := []string{weir, "server", "--data", filepath.Join(dir, "weir"), "--objstore-config", s.config,
		"--memory", storeMemory}
	for _, flag := range []string{"--listen", "--http"} {
		addr, err := launch.FreeAddr()
		if err != nil {
			return nil, err
		}
		argv = append(argv, flag, addr)
	}
	return slices.Concat(argv, flags, strings.Fields(o.weir)), nil
}

func (r *storeRun) writeBacklog(ctx context.Context) error {
	if err := createTopic(r.weir.addr, backlogTopic, r.partitions); err != nil {
		return err
	}
	client, err := newStoreProducer(r.weir.addr, backlogTopic)
	if err != nil {
		return err
	}
	defer client.Close()
	var sent atomic.Int64
	var uploadRate float64
	plan := loadgen.Plan{
		Payloads: loadgen.TextPayloads(storeRecord), Duration: writeWindows * r.o.window,
		IsWarm: func() bool { return sent.Load() >= int64(walsUnmeasured*r.walRecords) },
		OnWindow: func() func() {
			began, before := time.Now(), r.store.putBytes()
			return func() { uploadRate = float64(r.store.putBytes()-before) / time.Since(began).Seconds() }
		},
	}
	res, err := loadgen.Run(ctx, plan, loadgen.NewDriver(func(c *loadgen.Clients) ([]loadgen.Producer, error) {
		return []loadgen.Producer{loadgen.SendFunc(func(ctx context.Context, m loadgen.Message) {
			sent.Add(1)
			client.Produce(ctx, kgo.SliceRecord(m.Payload), func(_ *kgo.Record, err error) { c.Published(m.Scheduled, err) })
		})}, nil
	}))
	r.backlog = int(sent.Load())
	r.writeP99Millis = res.Publish.P99
	r.writeRate = min(res.PublishRate*storeRecord, uploadRate) // what only went into the WAL is not sustained
	return errors.Join(err, ctx.Err(), checkComplete(res))
}

func (r *storeRun) catchUp(ctx context.Context) error {
	began, gets := time.Now(), r.store.gets()
	c, err := newStoreConsumer(r.weir.addr, backlogTopic)
	if err != nil {
		return err
	}
	defer c.Close()
	err = c.consume(ctx, r.backlog, func(*kgo.Record) {})
	bytes := float64(r.backlog) * storeRecord
	r.readRate = bytes / time.Since(began).Seconds()
	r.getsPerGiB = float64(r.store.gets()-gets) / (bytes / (1 << 30))
	r.amplification = float64(r.store.putBytes()) / bytes // by now with the last uploads and with merging
	return err
}

// catchUpBesideLiveLoad alternates windows of live load alone and beside a catch-up, because the disk drifts.
func (r *storeRun) catchUpBesideLiveLoad(ctx context.Context) error {
	if err := createTopic(r.weir.addr, liveTopic, r.partitions); err != nil {
		return err
	}
	producer, producerErr := newStoreProducer(r.weir.addr, liveTopic)
	tail, tailErr := newStoreConsumer(r.weir.addr, liveTopic)
	cold, coldErr := newStoreConsumer(r.weir.addr, backlogTopic)
	if err := errors.Join(producerErr, tailErr, coldErr); err != nil {
		return err
	}
	defer producer.Close()
	defer tail.Close()
	defer cold.Close()
	live := liveLoad{producer, tail.Client, int(liveRate) / storeRecord, storeRecord, liveWindow}
	if _, err := live.run(ctx); err != nil { // to warm up
		return err
	}
	n := live.rate * int(liveWindow.Seconds())
	readBacklog := func(context.Context) error {
		pace := newPacer(liveRate)
		return cold.consume(ctx, n, func(*kgo.Record) { pace.pass(storeRecord) })
	}
	for range min(r.o.rounds, r.backlog/n) {
		alone, aloneErr := live.run(ctx)
		beside, besideErr := live.runBeside(ctx, readBacklog)
		if err := errors.Join(aloneErr, besideErr); err != nil {
			return err
		}
		r.baseline = append(r.baseline, alone)
		r.disturbed = append(r.disturbed, beside)
	}
	return nil
}

func printStoreTable(runs []*storeRun) {
	against := func(got, baseline loadgen.Latency) string {
		return fmt.Sprintf("%.2f x (%.1f / %.1f ms)", got.P99/baseline.P99, got.P99, baseline.P99)
	}
	fmt.Printf("\nS3 behind %v to first byte and %.0f MB/s per request. %d processors for clients, weir and store.\n\n",
		firstByte, requestRate/1e6, runtime.NumCPU())
	fmt.Println("| Partitions | Sustained write | The disk, synced | Share of the disk | Write p99 " +
		"| Write amplification | Catch-up | GETs per GiB " +
		"| A producer's p99, with / without a catch-up | A tail consumer's p99 |")
	fmt.Println(strings.Repeat("| --- ", 10) + "|")
	for _, r := range runs {
		disturbed, baseline := loadgen.Combine(r.disturbed), loadgen.Combine(r.baseline)
		fmt.Printf("| %d | %.0f MB/s | %s | %.0f ms | %.3f | %.0f MB/s | %.0f | %s | %s |\n", r.partitions, r.writeRate/1e6,
			diskShare(r.writeRate, r.diskBandwidth), r.writeP99Millis, r.amplification, r.readRate/1e6, r.getsPerGiB,
			against(disturbed.Publish, baseline.Publish), against(disturbed.EndToEnd, baseline.EndToEnd))
	}
}
