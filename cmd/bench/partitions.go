package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/benchtable"
	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/internal/harness/launch"
)

const (
	topicsPerRequest = 10
	// mostPartitions runs only in wide topics, which take less time to create.
	mostPartitions = 1_000_000
	// Idle CPU is measured for idleWindow, from idleDelay after the last request. --short divides that window
	// and churnTopics by shortening.
	idleDelay, idleWindow = 10 * time.Second, 30 * time.Second
	shortening            = 10
	// churnTopics are created, written to and deleted one after the other, beside the idle ones.
	churnTopics = 200
	// serveTimeout allows for creating mostPartitions within the object WAL's request budget.
	serveTimeout = 30 * time.Minute
)

// topicShape is what each topic of a run is created with.
type topicShape struct {
	width    int // partitions
	settings map[string]*string
}

func topicShapes() []topicShape {
	settings := map[string]*string{
		"retention.ms": new("345600000"), "retention.bytes": new("1073741824"),
		"max.message.bytes": new("262144"), "message.timestamp.type": new("LogAppendTime"),
	}
	return []topicShape{{width: 1}, {width: 1, settings: settings}, {width: 100}}
}

// partitionsRun is the partition-count profile at one size, on a standalone server of its own.
type partitionsRun struct {
	topicShape
	partitions int           // in all
	window     time.Duration // of the idle CPU
	shortLived int           // topics
	wal        string        // the value of --wal
	argv       []string
	weir       *server

	create, churn, restart time.Duration // of CPU
	ready, acknowledged    time.Duration // elapsed since the new process was started
	idle                   float64       // share of a core
	residentMiB            int
}

// runPartitionsProfile runs and prints the cases of the partition-count profile that o selects.
func runPartitionsProfile(o options, dir string) error {
	var lines string
	for _, shape := range topicShapes() {
		for _, partitions := range []int{10_000, 100_000, mostPartitions} {
			if partitions == mostPartitions && shape.width == 1 {
				continue
			}
			lines += comparePartitions(o, dir, shape, partitions)
		}
	}
	if lines != "" {
		fmt.Print(loadgen.Header("Partitions", "Per topic", "Settings", "WAL", "CPU to create", "Idle CPU", "Idle memory",
			"CPU per short-lived topic", "CPU to restart", "Ready after", "First acknowledgement after"), lines)
	}
	return nil
}

// comparePartitions runs one size on each WAL that o selects, saves its rows and returns its lines of the profile's
// table. A failure on one WAL leaves the other's figures.
func comparePartitions(o options, dir string, shape topicShape, partitions int) (lines string) {
	planned := map[string]int{}
	runs := map[string][]*partitionsRun{}
	topics := "in topics of " + count(shape.width, "partition")
	if len(shape.settings) > 0 {
		topics += " and " + count(len(shape.settings), "setting")
	}
	for _, wal := range []string{"volume", "object"} {
		name := fmt.Sprintf("idle partitions, %d %s, wal=%s", partitions, topics, wal)
		if !strings.Contains(name, o.only) {
			continue
		}
		planned[wal] = 1
		r := &partitionsRun{topicShape: shape, partitions: partitions, wal: wal, window: idleWindow, shortLived: churnTopics}
		if o.short {
			r.window /= shortening
			r.shortLived /= shortening
		}
		if err := r.runIn(o, dir); err != nil {
			fmt.Fprintf(os.Stderr, "bench: %s: %v\n", name, err)
			continue
		}
		runs[wal] = append(runs[wal], r)
		lines += r.line()
	}
	if len(planned) == 0 {
		return ""
	}
	add := func(measure string, figure func(*partitionsRun) float64) {
		o.part.Add(benchtable.Row{
			Case:    "One server, " + loadgen.Number(float64(partitions)) + " empty partitions " + topics,
			Measure: measure, LessIsBetter: true,
			Volume: benchtable.CellOf(planned["volume"], runs["volume"], figure),
			Object: benchtable.CellOf(planned["object"], runs["object"], figure),
		})
	}
	add("Ready after a kill, s", func(r *partitionsRun) float64 { return r.ready.Seconds() })
	add("First acknowledgement after a kill, s", func(r *partitionsRun) float64 { return r.acknowledged.Seconds() })
	add("CPU to create, s", func(r *partitionsRun) float64 { return r.create.Seconds() })
	add("Idle memory, MiB", func(r *partitionsRun) float64 { return float64(r.residentMiB) })
	return lines
}

func (r *partitionsRun) line() string {
	return fmt.Sprintf("| %d | %d | %d | %s | %.2f s | %.1f%% | %d MiB | %.1f ms | %.2f s | %.1f s | %.1f s |\n",
		r.partitions, r.width, len(r.settings), r.wal, r.create.Seconds(), 100*r.idle, r.residentMiB,
		r.churn.Seconds()*1000/float64(r.shortLived), r.restart.Seconds(), r.ready.Seconds(), r.acknowledged.Seconds())
}

// runIn gives the run its flags and its store, and removes its data afterwards.
func (r *partitionsRun) runIn(o options, dir string) error {
	weir, err := build(dir, "./cmd/weir")
	if err != nil {
		return err
	}
	flags := []string{"--memory", "2GiB"}
	if r.partitions == mostPartitions {
		flags = []string{"--memory", "6GiB", "--metadata-size", "1GiB"}
	}
	if r.wal == "object" {
		store := mems3.Start(mems3.Constant())
		defer store.Close()
		config := filepath.Join(dir, "partitions-store.yaml")
		if err := os.WriteFile(config, []byte(mems3.Config(store.Addr())), 0o600); err != nil {
			return err
		}
		flags = append(flags, "--wal", r.wal, "--objstore-config", config)
	}
	data := filepath.Join(dir, "partitions")
	r.argv = slices.Concat([]string{weir, "server", "--data", data}, flags, strings.Fields(o.weir))
	return errors.Join(r.run(), os.RemoveAll(data))
}

func (r *partitionsRun) run() (err error) {
	for _, flag := range []string{"--listen", "--http"} {
		addr, err := launch.FreeAddr()
		if err != nil {
			return err
		}
		r.argv = append(r.argv, flag, addr)
	}
	if r.weir, err = start("weir", launch.WeirReady, r.argv...); err != nil {
		return err
	}
	err = r.serve()
	r.weir.Kill()
	if err != nil {
		return err
	}
	began := time.Now()
	if r.weir, err = start("weir", launch.WeirReady, r.argv...); err != nil {
		return err
	}
	defer r.weir.Kill()
	r.ready = time.Since(began)
	r.restart, err = r.weir.cpu()
	if err != nil {
		return err
	}
	if err := r.produceToLast(); err != nil {
		return fmt.Errorf("produce after the restart: %w", err)
	}
	r.acknowledged = time.Since(began)
	return nil
}

// produceToLast writes to the partition that was created last, which a server that opens them in order reaches last.
// The client retries promptly, so that the time is the server's.
func (r *partitionsRun) produceToLast() error {
	const retryAfter = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), serverTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(r.weir.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(retryAfter), kgo.RetryBackoffFn(func(int) time.Duration { return retryAfter }))
	if err != nil {
		return err
	}
	defer client.Close()
	record := &kgo.Record{Topic: idleTopic(r.partitions/r.width - 1), Partition: int32(r.width - 1), Value: []byte("1")}
	return client.ProduceSync(ctx, record).FirstErr()
}

func idleTopic(i int) string { return fmt.Sprintf("idle-%06d", i) }

// serve takes the measurements before the kill.
func (r *partitionsRun) serve() error {
	ctx, cancel := context.WithTimeout(context.Background(), serveTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(r.weir.addr), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	if r.create, err = r.cpuOf(func() error { return r.createAll(ctx, kadm.NewClient(client)) }); err != nil {
		return err
	}
	time.Sleep(idleDelay)
	idle, err := r.cpuOf(func() error {
		time.Sleep(r.window)
		return nil
	})
	if err != nil {
		return err
	}
	r.idle = idle.Seconds() / r.window.Seconds()
	if r.residentMiB, err = residentMiB(r.weir.PID()); err != nil {
		return err
	}
	r.churn, err = r.cpuOf(func() error { return churn(ctx, client, r.shortLived) })
	return err
}

// cpuOf returns the CPU time that the server uses during a step.
func (r *partitionsRun) cpuOf(step func() error) (time.Duration, error) {
	before, err := r.weir.cpu()
	if err != nil {
		return 0, err
	}
	if err := step(); err != nil {
		return 0, err
	}
	after, err := r.weir.cpu()
	return after - before, err
}

func (r *partitionsRun) createAll(ctx context.Context, admin *kadm.Client) error {
	names := make([]string, r.partitions/r.width)
	for i := range names {
		names[i] = idleTopic(i)
	}
	for some := range slices.Chunk(names, topicsPerRequest) {
		created, err := admin.CreateTopics(ctx, int32(r.width), -1, r.settings, some...)
		if err := errors.Join(err, created.Error()); err != nil {
			return err
		}
	}
	return nil
}

func churn(ctx context.Context, client *kgo.Client, topics int) error {
	admin := kadm.NewClient(client)
	for i := range topics {
		name := fmt.Sprintf("short-lived-%d", i)
		if _, err := admin.CreateTopic(ctx, 1, -1, nil, name); err != nil {
			return err
		}
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte(name)}).FirstErr(); err != nil {
			return err
		}
		client.PurgeTopicsFromClient(name)
		if _, err := admin.DeleteTopic(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// residentMiB returns the resident memory of a process.
func residentMiB(pid int) (int, error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(raw))
	if len(fields) < 2 {
		return 0, fmt.Errorf("the statm of process %d is not understood", pid)
	}
	pages, err := strconv.Atoi(fields[1])
	return pages * os.Getpagesize() >> 20, err
}
