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

	"github.com/weirmq/weir/internal/harness/launch"
)

const (
	topicsPerRequest = 10
	// mostPartitions runs only in wide topics, which take less time to create.
	mostPartitions = 1_000_000
	// Idle CPU is measured for idleWindow, from idleDelay after the last request.
	idleDelay, idleWindow = 10 * time.Second, 30 * time.Second
	// churnTopics are created, written to and deleted one after the other, beside the idle ones.
	churnTopics = 200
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
	partitions int // in all
	argv       []string
	weir       *server

	create, churn, restart time.Duration // of CPU
	ready                  time.Duration // elapsed during the restart
	idle                   float64       // share of a core
	residentMiB            int
}

// runPartitionsProfile runs and prints the cases of the partition-count profile that o selects.
func runPartitionsProfile(o options, dir string) error {
	var rows []string
	for _, shape := range topicShapes() {
		for _, partitions := range []int{10_000, 100_000, mostPartitions} {
			name := fmt.Sprintf("idle partitions, %d in topics of %s and %s", partitions,
				count(shape.width, "partition"), count(len(shape.settings), "setting"))
			if !strings.Contains(name, o.only) || partitions == mostPartitions && shape.width == 1 {
				continue
			}
			weir, err := build(dir, "./cmd/weir")
			if err != nil {
				return err
			}
			r, data := &partitionsRun{topicShape: shape, partitions: partitions}, filepath.Join(dir, "partitions")
			sizes := []string{"--memory", "2GiB"}
			if partitions == mostPartitions {
				sizes = []string{"--memory", "6GiB", "--metadata-size", "1GiB"}
			}
			r.argv = slices.Concat([]string{weir, "server", "--data", data}, sizes, strings.Fields(o.weir))
			if err := errors.Join(r.run(), os.RemoveAll(data)); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			rows = append(rows, r.row())
		}
	}
	if len(rows) > 0 {
		fmt.Println("| Partitions | Per topic | Settings | CPU to create | Idle CPU | Idle memory | " +
			"CPU per short-lived topic | CPU to restart | Ready after |")
		fmt.Println(strings.Repeat("| --- ", 9) + "|")
		fmt.Println(strings.Join(rows, "\n"))
	}
	return nil
}

func (r *partitionsRun) row() string {
	return fmt.Sprintf("| %d | %d | %d | %.2f s | %.1f%% | %d MiB | %.1f ms | %.2f s | %.1f s |",
		r.partitions, r.width, len(r.settings), r.create.Seconds(), 100*r.idle, r.residentMiB,
		r.churn.Seconds()*1000/churnTopics, r.restart.Seconds(), r.ready.Seconds())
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
	return err
}

// serve takes the measurements before the kill.
func (r *partitionsRun) serve() error {
	ctx, cancel := context.WithTimeout(context.Background(), serverTimeout)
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
		time.Sleep(idleWindow)
		return nil
	})
	if err != nil {
		return err
	}
	r.idle = idle.Seconds() / idleWindow.Seconds()
	if r.residentMiB, err = residentMiB(r.weir.PID()); err != nil {
		return err
	}
	r.churn, err = r.cpuOf(func() error { return churn(ctx, client) })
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
		names[i] = fmt.Sprintf("idle-%06d", i)
	}
	for some := range slices.Chunk(names, topicsPerRequest) {
		created, err := admin.CreateTopics(ctx, int32(r.width), -1, r.settings, some...)
		if err := errors.Join(err, created.Error()); err != nil {
			return err
		}
	}
	return nil
}

func churn(ctx context.Context, client *kgo.Client) error {
	admin := kadm.NewClient(client)
	for i := range churnTopics {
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
