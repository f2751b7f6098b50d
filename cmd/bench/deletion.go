package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

const (
	deletionTopic            = "deletion"
	deletionBytes            = 1_600_000_000
	deletionRecordsPerSecond = 200
	// deletionWindow covers the 10 to 15 s until the collector deletes the objects, and the time to free their space.
	deletionWindow = 35 * time.Second
	// deletionSettle is how long the store must keep its size for the uploads to count as finished.
	deletionSettle = 2 * time.Second
)

// runDeletionProfile measures and prints the send latency of a light load, without and with the deletion of a large
// topic from a file store on the WAL's disk.
func runDeletionProfile(o options, dir string) error {
	if !strings.HasPrefix("deletion", o.only) || o.short && o.only == "" {
		return nil
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	dir = filepath.Join(dir, "deletion")
	if err := errors.Join(measureDeletion(ctx, o, dir), os.RemoveAll(dir)); err != nil {
		return fmt.Errorf("deletion: %w", err)
	}
	return nil
}

func measureDeletion(ctx context.Context, o options, dir string) error {
	addr, stop, err := startWeirAlone(ctx, o, dir)
	if err != nil {
		return err
	}
	defer stop()
	producer, producerErr := newBacklogProducer(addr)
	tail, tailErr := kgo.NewClient(kgo.SeedBrokers(addr), kgo.MetadataMinAge(100*time.Millisecond))
	if err := errors.Join(producerErr, tailErr); err != nil {
		return err
	}
	defer producer.Close()
	defer tail.Close()
	admin := kadm.NewClient(producer)
	if _, err := admin.CreateTopic(ctx, 1, 1, nil, liveTopic); err != nil {
		return err
	}
	tail.AddConsumeTopics(liveTopic)
	if err := writeDeletionTopic(ctx, producer); err != nil {
		return err
	}
	live := liveLoad{producer, tail, deletionRecordsPerSecond, 1024, deletionSettle}
	var stored int64
	for stored != bytesBelow(dir) {
		stored = bytesBelow(dir)
		if _, err := live.run(ctx); err != nil {
			return err
		}
	}
	live.window = deletionWindow
	without, err := live.run(ctx)
	if err != nil {
		return err
	}
	stored = bytesBelow(dir)
	with, err := live.runBeside(ctx, func(ctx context.Context) error {
		_, err := admin.DeleteTopic(ctx, deletionTopic)
		return err
	})
	if err != nil {
		return err
	}
	freed := stored - bytesBelow(dir)
	if freed < deletionBytes/10*9 {
		return fmt.Errorf("only %d of %d bytes were freed within %s, so the latency says nothing about the deletion",
			freed, deletionBytes, deletionWindow)
	}
	o.part.Note("Deletion: one run. Freeing space delays writes mainly on a file system that is mounted with `discard`.")
	printDeletion(without.Publish, with.Publish, freed)
	o.part.Add(deletionRows(without.Publish, with.Publish, freed)...)
	return nil
}

func printDeletion(without, with loadgen.Latency, freed int64) {
	fmt.Printf("\n%d sends of 1 KiB a second, for %s.\n\n", deletionRecordsPerSecond, deletionWindow)
	fmt.Print(loadgen.Header("Sends", "p99", "Slowest", "Space freed"))
	fmt.Printf("| Without a deletion | %.1f ms | %.1f ms | |\n", without.P99, without.Max)
	fmt.Printf("| While a topic of %.1f GB is deleted | %.1f ms | %.1f ms | %.2f GB |\n",
		deletionBytes/1e9, with.P99, with.Max, float64(freed)/1e9)
}

func writeDeletionTopic(ctx context.Context, producer *kgo.Client) error {
	if _, err := kadm.NewClient(producer).CreateTopic(ctx, 16, 1, nil, deletionTopic); err != nil {
		return err
	}
	value := make([]byte, 4096)
	rand.Read(value)
	outcome := kgo.AbortingFirstErrPromise(producer)
	for range deletionBytes / len(value) {
		producer.Produce(ctx, &kgo.Record{Topic: deletionTopic, Value: value}, outcome.Promise())
	}
	return outcome.Err()
}

// bytesBelow returns the size of the files below dir, rounded down to a MiB so that small writes rarely change it.
func bytesBelow(dir string) (total int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // the server removes files meanwhile
			total += info.Size()
		}
		return nil
	})
	return total >> 20 << 20
}

// collectorDelay is how long after a topic's deletion the collector may begin to delete its objects.
const collectorDelay = 15 * time.Second

// awaitFreedSpace waits until the servers below dir have freed the space of the topics that were just deleted. That
// takes too little CPU time for awaitIdle to notice, but much of the disk.
func awaitFreedSpace(dir string) {
	time.Sleep(collectorDelay)
	for previous := int64(math.MaxInt64); ; time.Sleep(deletionSettle) {
		stored := bytesBelow(dir)
		if stored >= previous {
			return
		}
		previous = stored
	}
}
