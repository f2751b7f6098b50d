//go:build integration

package clients

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
)

const (
	aliasedPartitions = 64
	aliasesEach       = 31
)

// TestLibrdkafkaWritesThroughBrokerAliases has producers with a client id of their own write to all partitions, before
// and after a crash of the broker.
func TestLibrdkafkaWritesThroughBrokerAliases(t *testing.T) {
	t.Parallel()
	for name, setting := range map[string]string{
		"idempotent": "enable.idempotence=true", "transactional": "transactional.id=payer",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startServer(t)
			s.mustWeir("", "topic", "create", "wide", "-p", strconv.Itoa(aliasedPartitions))
			config := kafka.ConfigMap{
				"bootstrap.servers": s.addr, "client.id": "billing", "client.software.name": "librdkafka-weir-aliases",
			}
			mustSucceed(t, config.Set(setting))
			p, err := kafka.NewProducer(&config)
			mustSucceed(t, err)
			defer p.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
			defer cancel()
			write := func(offset int) { writeToEachPartition(ctx, t, p, offset) }
			if name == "transactional" {
				mustSucceed(t, p.InitTransactions(ctx))
				write = func(offset int) {
					mustSucceed(t, p.BeginTransaction())
					writeToEachPartition(ctx, t, p, 2*offset) // each commit adds a marker
					mustSucceed(t, p.CommitTransaction(ctx))
				}
			}
			write(0)
			if open := strings.Count(s.mustWeir("", "connection", "list"), "billing"); open < aliasesEach {
				t.Errorf("the producer has %d connections, want one for each of %d aliases", open, aliasesEach)
			}
			s.kill()
			s.start()
			write(1)
			if got := (confluent{}).consume(t, s.addr, "wide", 2); got[0] == got[1] || !slices.IsSorted(got) {
				t.Errorf("read %q", got)
			}
		})
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeToEachPartition requires that each record gets the offset, which it would miss after a duplicate or a loss.
func writeToEachPartition(ctx context.Context, t *testing.T, p *kafka.Producer, offset int) {
	t.Helper()
	delivered := make(chan kafka.Event, aliasedPartitions)
	for partition := range int32(aliasedPartitions) {
		to := kafka.TopicPartition{Topic: new("wide"), Partition: partition}
		mustSucceed(t, p.Produce(&kafka.Message{TopicPartition: to, Value: []byte(strconv.Itoa(offset))}, delivered))
	}
	for range aliasedPartitions {
		select {
		case event := <-delivered:
			got := event.(*kafka.Message).TopicPartition
			if got.Error != nil || int(got.Offset) != offset {
				t.Fatalf("delivered %v, want offset %d", got, offset)
			}
		case <-ctx.Done():
			t.Fatal("a record was not acknowledged")
		}
	}
}
