//go:build integration && kafka

package zones

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/twmb/franz-go/pkg/kgo"
)

// endpoint configures a client.
type endpoint struct {
	servers         []string
	id, topic       string
	group           string // of a consumer
	transactionalID string // of a producer; "" for one that is only idempotent
}

type record struct{ key, value string }

// position is where a consumer found a record.
type position struct {
	partition int32
	offset    int64
}

// producer is idempotent. After an error it is only closed.
type producer struct {
	begin, commit, abort func() error
	send                 func([]record) error // returns when all are acknowledged
	close                func()
}

// library is a Kafka client. consume is a read_committed member of a group until the test's context ends.
type library struct {
	name    string
	produce func(testing.TB, endpoint) (*producer, error)
	consume func(testing.TB, endpoint, func(position, string)) error
}

func newFranz(e endpoint, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(e.servers...), kgo.ClientID(e.id),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

func franzProducer(t testing.TB, e endpoint) (*producer, error) {
	opts := []kgo.Opt{kgo.DefaultProduceTopic(e.topic)}
	if e.transactionalID != "" {
		opts = append(opts, kgo.TransactionalID(e.transactionalID))
	}
	client, err := newFranz(e, opts...)
	if err != nil {
		return nil, err
	}
	return &producer{
		begin: client.BeginTransaction, close: client.Close,
		commit: func() error { return client.EndTransaction(t.Context(), kgo.TryCommit) },
		abort:  func() error { return client.EndTransaction(t.Context(), kgo.TryAbort) },
		send: func(records []record) error {
			var batch []*kgo.Record
			for _, r := range records {
				batch = append(batch, kgo.KeyStringRecord(r.key, r.value))
			}
			defer context.AfterFunc(t.Context(), client.Close)() // a context does not end a batch in flight
			return client.ProduceSync(t.Context(), batch...).FirstErr()
		},
	}, nil
}

func franzConsumer(t testing.TB, e endpoint, deliver func(position, string)) error {
	client, err := newFranz(e,
		kgo.ConsumerGroup(e.group), kgo.ConsumeTopics(e.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer client.Close()
	for t.Context().Err() == nil {
		fetches := client.PollFetches(t.Context())
		fetches.EachError(func(_ string, _ int32, err error) { t.Logf("%s: %v", e.id, err) })
		fetches.EachRecord(func(r *kgo.Record) { deliver(position{r.Partition, r.Offset}, string(r.Value)) })
	}
	return nil
}

func librdkafkaConfig(e endpoint, config kafka.ConfigMap) *kafka.ConfigMap {
	config["bootstrap.servers"], config["client.id"], config["log_level"] = strings.Join(e.servers, ","), e.id, 2
	return &config
}

func librdkafkaProducer(t testing.TB, e endpoint) (*producer, error) {
	config := kafka.ConfigMap{"enable.idempotence": true}
	if e.transactionalID != "" {
		config["transactional.id"] = e.transactionalID
	}
	client, err := kafka.NewProducer(librdkafkaConfig(e, config))
	if err != nil {
		return nil, err
	}
	if e.transactionalID != "" {
		if err := client.InitTransactions(t.Context()); err != nil {
			client.Close()
			return nil, err
		}
	}
	go func() {
		for range client.Events() { // a commit waits for these to be read; failed records are reported to send
		}
	}()
	return &producer{
		begin: client.BeginTransaction, close: client.Close,
		commit: func() error { return client.CommitTransaction(t.Context()) },
		abort:  func() error { return client.AbortTransaction(t.Context()) },
		send: func(records []record) (err error) {
			reports := make(chan kafka.Event, len(records))
			to := kafka.TopicPartition{Topic: &e.topic, Partition: kafka.PartitionAny}
			for _, r := range records {
				message := &kafka.Message{TopicPartition: to, Key: []byte(r.key), Value: []byte(r.value)}
				if err := client.Produce(message, reports); err != nil {
					return err
				}
			}
			for range records {
				select {
				case report := <-reports:
					err = errors.Join(err, report.(*kafka.Message).TopicPartition.Error)
				case <-t.Context().Done():
					return t.Context().Err()
				}
			}
			return err
		},
	}, nil
}

func librdkafkaConsumer(t testing.TB, e endpoint, deliver func(position, string)) error {
	client, err := kafka.NewConsumer(librdkafkaConfig(e, kafka.ConfigMap{
		"group.id": e.group, "auto.offset.reset": "earliest", "isolation.level": "read_committed",
	}))
	if err != nil {
		return err
	}
	err = client.Subscribe(e.topic, nil)
	for err == nil && t.Context().Err() == nil {
		if m, ok := client.Poll(100).(*kafka.Message); ok {
			deliver(position{m.TopicPartition.Partition, int64(m.TopicPartition.Offset)}, string(m.Value))
		}
	}
	return errors.Join(err, client.Close())
}

// saramaConfig retries for as long as a failover takes, which sarama's defaults do not.
func saramaConfig(e endpoint) *sarama.Config {
	const retries, backoff = 100, 250 * time.Millisecond
	config := sarama.NewConfig()
	config.ClientID, config.Net.MaxOpenRequests = e.id, 1
	config.Consumer.IsolationLevel, config.Consumer.Offsets.Initial = sarama.ReadCommitted, sarama.OffsetOldest
	p := &config.Producer
	p.Idempotent, p.RequiredAcks, p.Return.Successes, p.Transaction.ID = true, sarama.WaitForAll, true, e.transactionalID
	p.Retry.Max, p.Retry.Backoff = retries, backoff
	p.Transaction.Retry.Max, p.Transaction.Retry.Backoff = retries, backoff
	return config
}

func saramaProducer(_ testing.TB, e endpoint) (*producer, error) {
	client, err := sarama.NewSyncProducer(e.servers, saramaConfig(e))
	if err != nil {
		return nil, err
	}
	return &producer{
		begin: client.BeginTxn, commit: client.CommitTxn, abort: client.AbortTxn,
		close: func() { _ = client.Close() }, // send has reported the errors
		send: func(records []record) error {
			var batch []*sarama.ProducerMessage
			for _, r := range records {
				batch = append(batch, &sarama.ProducerMessage{
					Topic: e.topic, Key: sarama.StringEncoder(r.key), Value: sarama.StringEncoder(r.value),
				})
			}
			err := client.SendMessages(batch)
			if failed, ok := errors.AsType[sarama.ProducerErrors](err); ok {
				return failed[0]
			}
			return err
		},
	}, nil
}

func saramaConsumer(t testing.TB, e endpoint, deliver func(position, string)) error {
	group, err := sarama.NewConsumerGroup(e.servers, e.group, saramaConfig(e))
	if err != nil {
		return err
	}
	for t.Context().Err() == nil {
		if err := group.Consume(t.Context(), []string{e.topic}, saramaHandler(deliver)); err != nil {
			t.Logf("%s: %v", e.id, err)
			time.Sleep(time.Second)
		}
	}
	return group.Close()
}

type saramaHandler func(position, string)

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (deliver saramaHandler) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		deliver(position{m.Partition, m.Offset}, string(m.Value))
		s.MarkMessage(m, "")
	}
	return nil
}
