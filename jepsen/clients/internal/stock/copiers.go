package stock

import (
	"context"
	_ "embed" // for copierSource
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	confluent "github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/harness/launch"
)

// Copier starts a read-process-write loop, which copies a topic to the topic named to in transactions. That name is
// also its group and its transactional id.
type Copier func(c *loadgen.Clients, from Topic, to string) error

// Copied returns a driver whose franz-go producer writes to a new topic, and whose read_committed consumer reads the
// copy. One goroutine calls onCommit with the time of each marker in the copy's first partition.
func Copied(copier Copier, t Topic, onCommit func(time.Time)) loadgen.Driver {
	return Kafka(func(c *loadgen.Clients, from Topic) (loadgen.Producer, error) {
		to, err := createTopic(c, from)
		if err != nil {
			return nil, err
		}
		reader, err := kgo.NewClient(kgo.SeedBrokers(t.Addr), kgo.ConsumeTopics(to), kgo.KeepControlRecords(),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if err != nil {
			return nil, err
		}
		c.Defer(reader.Close)
		c.Repeat(func() error {
			fetches := reader.PollFetches(c.Context)
			for r := range fetches.RecordsAll() {
				if !r.Attrs.IsControl() {
					c.ReceivedBody(r.Value)
				} else if r.Partition == 0 {
					onCommit(r.Timestamp)
				}
			}
			return fetches.Err()
		})
		err = copier(c, from, to)
		if err != nil {
			return nil, err
		}
		return FranzGo(c, from)
	}, t)
}

// FranzGoCopier uses franz-go's GroupTransactSession.
func FranzGoCopier(c *loadgen.Clients, from Topic, to string) error {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(from.Addr), kgo.ConsumeTopics(from.Name),
		kgo.ConsumerGroup(to), kgo.TransactionalID(to))
	if err != nil {
		return err
	}
	c.Defer(session.Close)
	c.Repeat(func() error {
		fetches := session.PollFetches(c.Context)
		err := fetches.Err()
		if err == nil {
			err = session.Begin()
		}
		if err != nil {
			return err
		}
		for r := range fetches.RecordsAll() { // the reader misses a record that fails
			session.Produce(c.Context, &kgo.Record{Topic: to, Key: r.Key, Value: r.Value}, nil)
		}
		_, err = session.End(c.Context, kgo.TryCommit)
		return err
	})
	return nil
}

// LibrdkafkaCopier uses confluent-kafka-go, with further settings for its producer.
func LibrdkafkaCopier(settings confluent.ConfigMap) Copier {
	return func(c *loadgen.Clients, from Topic, to string) error {
		c.Repeat(func() error { return copyWithLibrdkafka(c.Context, from, to, settings) })
		return nil
	}
}

// copyWithLibrdkafka runs until ctx ends. It owns its clients, which crash if they are closed during a call.
func copyWithLibrdkafka(ctx context.Context, from Topic, to string, settings confluent.ConfigMap) error {
	consumer, err := confluent.NewConsumer(&confluent.ConfigMap{
		"bootstrap.servers": from.Addr, "group.id": to, "enable.auto.commit": false, "auto.offset.reset": "earliest",
	})
	if err != nil {
		return err
	}
	defer consumer.Close() //nolint:errcheck // the run is over
	config := confluent.ConfigMap{"bootstrap.servers": from.Addr, "transactional.id": to, "go.delivery.reports": false}
	maps.Copy(config, settings)
	producer, err := confluent.NewProducer(&config)
	if err != nil {
		return err
	}
	defer producer.Close()
	err = errors.Join(consumer.Subscribe(from.Name, nil), producer.InitTransactions(ctx))
	for err == nil && ctx.Err() == nil {
		err = copyFetched(ctx, consumer, producer, to)
	}
	return err
}

// copyFetched copies the records that the consumer has ready, in one transaction.
func copyFetched(ctx context.Context, consumer *confluent.Consumer, producer *confluent.Producer, to string) error {
	const pollMs = 100
	message, hasMessage := consumer.Poll(pollMs).(*confluent.Message)
	if !hasMessage {
		return nil
	}
	err := producer.BeginTransaction()
	for hasMessage && err == nil {
		message.TopicPartition = confluent.TopicPartition{Topic: &to, Partition: confluent.PartitionAny}
		err = producer.Produce(message, nil)
		message, hasMessage = consumer.Poll(0).(*confluent.Message)
	}
	assigned, assignmentErr := consumer.Assignment()
	positions, positionErr := consumer.Position(assigned)
	group, groupErr := consumer.GetConsumerGroupMetadata()
	err = errors.Join(err, assignmentErr, positionErr, groupErr)
	if err == nil {
		err = producer.SendOffsetsToTransaction(ctx, positions, group)
	}
	if err == nil {
		err = producer.CommitTransaction(ctx)
	}
	return err
}

//go:embed KafkaCopier.java
var copierSource []byte

// JavaCopier uses Apache Kafka's jars in a directory: its "clients" or its "streams". It keeps its files in dir.
func JavaCopier(library, jars, dir string) Copier {
	return func(c *loadgen.Clients, from Topic, to string) error {
		source := filepath.Join(dir, "KafkaCopier.java")
		err := os.WriteFile(source, copierSource, 0o600)
		if err != nil {
			return err
		}
		flags := append(launch.SmallJVM(), "--enable-native-access=ALL-UNNAMED")
		cmd := launch.Java(flags, jars, "error", source, library, from.Addr, from.Name, to, dir)
		cmd.Stderr = os.Stderr
		process, err := launch.Start(cmd)
		if err != nil {
			return err
		}
		c.Defer(process.Kill)
		c.Repeat(func() error { return fmt.Errorf("the Java program has ended: %v", process.Wait()) })
		return nil
	}
}
