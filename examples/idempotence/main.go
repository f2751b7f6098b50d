// Command idempotence writes charges to a Kafka topic, and must not charge a customer twice.
//
// With -bug, the producer retries without idempotence. When a response is lost, it sends the batch again, and the
// broker cannot tell that from a new charge.
package main

import (
	"context"
	"flag"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"
)

var bug = flag.Bool("bug", false, "retry without idempotence")

func main() {
	broker := flag.String("broker", "localhost:9092", "the address of a broker")
	flag.Parse()
	if err := charge(context.Background(), flag.Args(), kgo.SeedBrokers(*broker)); err != nil {
		log.Fatal(err)
	}
}

// charge writes one record for each order.
func charge(ctx context.Context, orders []string, connect ...kgo.Opt) error {
	options := append(connect, kgo.DefaultProduceTopic("charges"), kgo.AllowAutoTopicCreation())
	if *bug {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, order := range orders {
		record, err := client.ProduceSync(ctx, kgo.StringRecord(order)).First()
		if err != nil {
			return err
		}
		log.Printf("charged %s at offset %d", order, record.Offset)
	}
	return nil
}
