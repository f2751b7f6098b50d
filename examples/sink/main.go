// Command sink copies the events of a Kafka topic to a database in batches, and must store each at least once.
//
// With -bug, it commits its offsets while rows are still in its memory, and relies on flushing them when it is told to
// stop. A process that is killed is told nothing, and its successor starts after those rows.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"os/signal"

	"github.com/twmb/franz-go/pkg/kgo"
)

var bug = flag.Bool("bug", false, "commit rows that are still in memory")

func main() {
	broker := flag.String("broker", "localhost:9092", "the address of a broker")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := copyEvents(ctx, printer{}, kgo.SeedBrokers(*broker)); err != nil {
		log.Print(err)
	}
}

// database outlives the sink's process.
type database interface {
	insert(rows []string) error
}

type printer struct{}

func (printer) insert(rows []string) error {
	log.Printf("stored %v", rows)
	return nil
}

const batchSize = 10

// copyEvents runs until ctx ends.
func copyEvents(ctx context.Context, db database, connect ...kgo.Opt) error {
	client, err := kgo.NewClient(append(connect,
		kgo.ConsumerGroup("sink"), kgo.ConsumeTopics("events"), kgo.DisableAutoCommit())...)
	if err != nil {
		return err
	}
	defer client.Close()
	var rows []string
	for ctx.Err() == nil {
		records := client.PollRecords(ctx, 1).Records()
		for _, record := range records {
			rows = append(rows, string(record.Value))
		}
		if len(rows) >= batchSize {
			if err := db.insert(rows); err != nil {
				return err
			}
			rows = nil
		}
		if len(records) > 0 && (len(rows) == 0 || *bug) {
			commit(ctx, client, records)
		}
	}
	return db.insert(rows)
}

// commit may fail: the events are then stored again, which is allowed.
func commit(ctx context.Context, client *kgo.Client, records []*kgo.Record) {
	if err := client.CommitRecords(ctx, records...); err != nil {
		log.Printf("failed to commit: %v", err)
		return
	}
	log.Printf("committed up to %s", records[len(records)-1].Value)
}
