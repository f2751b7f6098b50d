//go:build integration

package clients

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
)

// TestLibrdkafkaTransactions commits and aborts, fences an older instance, and reads with librdkafka's default
// isolation level, read_committed.
func TestLibrdkafkaTransactions(t *testing.T) {
	t.Parallel()
	s, topic := startServer(t), "payments"
	s.mustWeir("", "topic", "create", topic, "-p", "1")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	start := func() *kafka.Producer {
		p, err := kafka.NewProducer(&kafka.ConfigMap{"bootstrap.servers": s.addr, "transactional.id": "payer"})
		must(err)
		t.Cleanup(p.Close)
		must(p.InitTransactions(ctx))
		return p
	}
	write := func(p *kafka.Producer, value string) {
		must(p.BeginTransaction())
		delivered := make(chan kafka.Event, 1)
		msg := &kafka.Message{TopicPartition: kafka.TopicPartition{Topic: &topic}, Value: []byte(value)}
		must(p.Produce(msg, delivered))
		must((<-delivered).(*kafka.Message).TopicPartition.Error)
	}
	old := start()
	write(old, "first")
	must(old.CommitTransaction(ctx))
	write(old, "aborted")
	must(old.AbortTransaction(ctx))
	write(old, "fenced")
	current := start()
	if err, _ := errors.AsType[kafka.Error](old.CommitTransaction(ctx)); err.Code() != kafka.ErrFenced {
		t.Errorf("the older instance's commit returned %v, want a fencing error", err)
	}
	write(current, "last")
	must(current.CommitTransaction(ctx))
	if got := (confluent{}).consume(t, s.addr, topic, 2); !slices.Equal(got, []string{"first", "last"}) {
		t.Errorf("read %q", got)
	}
}
