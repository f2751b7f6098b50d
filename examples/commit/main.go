// Command commit ships the orders of a Kafka topic as a member of a consumer group, and must ship each at least once.
//
// With -bug, it commits its offsets before the work. If it crashes in between, its successor starts after orders that
// nobody has shipped.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var bug = flag.Bool("bug", false, "commit before the work")

func main() {
	broker := flag.String("broker", "localhost:9092", "the address of a broker")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	ship := func(order string) { log.Printf("shipped %s", order) }
	if err := shipOrders(ctx, ship, kgo.SeedBrokers(*broker)); err != nil {
		log.Print(err)
	}
}

// packingTime is how long the work on one order takes.
const packingTime = 100 * time.Millisecond

// shipOrders runs until ctx ends.
func shipOrders(ctx context.Context, ship func(order string), connect ...kgo.Opt) error {
	client, err := kgo.NewClient(append(connect,
		kgo.ConsumerGroup("shipping"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		records := client.PollRecords(ctx, 5).Records()
		if *bug {
			commit(ctx, client, records)
		}
		for _, record := range records {
			select {
			case <-time.After(packingTime):
				ship(string(record.Value))
			case <-ctx.Done():
				return nil
			}
		}
		if !*bug {
			commit(ctx, client, records)
		}
	}
	return nil
}

// commit may fail: the orders are then shipped again, which is allowed.
func commit(ctx context.Context, client *kgo.Client, records []*kgo.Record) {
	if len(records) == 0 {
		return
	}
	if err := client.CommitRecords(ctx, records...); err != nil {
		log.Printf("failed to commit: %v", err)
		return
	}
	log.Printf("committed up to %s", records[len(records)-1].Value)
}
