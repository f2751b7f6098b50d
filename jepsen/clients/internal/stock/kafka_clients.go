package stock

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/IBM/sarama"
	confluent "github.com/confluentinc/confluent-kafka-go/v2/kafka"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// FranzGo is franz-go's client.
func FranzGo(c *loadgen.Clients, t Topic) (loadgen.Producer, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(t.Addr))
	if err != nil {
		return nil, err
	}
	c.Defer(client.Close)
	return loadgen.SendFunc(func(ctx context.Context, m loadgen.Message) {
		record := &kgo.Record{Topic: t.Name, Key: t.key(m), Value: m.Body()}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) { c.Published(m.Scheduled, err) })
	}), nil
}

// Librdkafka is the producer of confluent-kafka-go, which wraps librdkafka.
func Librdkafka(c *loadgen.Clients, t Topic) (loadgen.Producer, error) {
	producer, err := confluent.NewProducer(&confluent.ConfigMap{"bootstrap.servers": t.Addr})
	if err != nil {
		return nil, err
	}
	go func() {
		for event := range producer.Events() {
			if report, ok := event.(*confluent.Message); ok {
				scheduled, err := loadgen.ParseStamp(report.Value)
				c.Published(scheduled, errors.Join(report.TopicPartition.Error, err))
			}
		}
	}()
	return closeAfterSend(c, producer.Close, func(ctx context.Context, m loadgen.Message) {
		message := &confluent.Message{
			TopicPartition: confluent.TopicPartition{Topic: &t.Name, Partition: confluent.PartitionAny},
			Key:            t.key(m), Value: m.Body(),
		}
		err := producer.Produce(message, nil)
		for isQueueFull(err) && ctx.Err() == nil { // the library does not block, and leaves the wait to its caller
			time.Sleep(time.Millisecond)
			err = producer.Produce(message, nil)
		}
		if err != nil {
			c.Published(m.Scheduled, err)
		}
	}), nil
}

// closeAfterSend returns a producer for a client that crashes if it is closed before or during a send.
func closeAfterSend(c *loadgen.Clients, closeClient func(), send loadgen.SendFunc) loadgen.Producer {
	var sending sync.Mutex
	c.Defer(func() {
		sending.Lock()
		defer sending.Unlock()
		closeClient()
	})
	return loadgen.SendFunc(func(ctx context.Context, m loadgen.Message) {
		sending.Lock()
		defer sending.Unlock()
		if ctx.Err() == nil { // it ends before the client is closed
			send(ctx, m)
		}
	})
}

func isQueueFull(err error) bool {
	failure, ok := errors.AsType[confluent.Error](err)
	return ok && failure.Code() == confluent.ErrQueueFull
}

// Sarama is sarama's AsyncProducer. It reports acknowledgements only with Producer.Return.Successes.
func Sarama(c *loadgen.Clients, t Topic) (loadgen.Producer, error) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	producer, err := sarama.NewAsyncProducer([]string{t.Addr}, config)
	if err != nil {
		return nil, err
	}
	go func() {
		for message := range producer.Successes() {
			c.Published(message.Metadata.(time.Duration), nil)
		}
	}()
	go func() {
		for failure := range producer.Errors() {
			c.Published(failure.Msg.Metadata.(time.Duration), failure.Err)
		}
	}()
	return closeAfterSend(c, producer.AsyncClose, func(ctx context.Context, m loadgen.Message) {
		message := &sarama.ProducerMessage{Topic: t.Name, Value: sarama.ByteEncoder(m.Body()), Metadata: m.Scheduled}
		if t.Keyed {
			message.Key = sarama.ByteEncoder(t.key(m))
		}
		select {
		case producer.Input() <- message:
		case <-ctx.Done():
		}
	}), nil
}

// KafkaGo is kafka-go's Writer. By default it asks for no acknowledgement, ignores keys when it picks a partition, and
// blocks each call until a batch has 100 records or is a second old. It therefore needs a caller for each record of
// that second.
func KafkaGo(c *loadgen.Clients, t Topic) (loadgen.Producer, error) {
	const callers = 10_000
	// The default transport is global, and would keep the previous run's metadata and connections. A new one batches and
	// sends in the same way.
	transport := &kafkago.Transport{}
	writer := &kafkago.Writer{Addr: kafkago.TCP(t.Addr), Topic: t.Name, Transport: transport}
	c.Defer(transport.CloseIdleConnections)
	c.Defer(func() { _ = writer.Close() })
	return c.Blocking(callers, func(m loadgen.Message) error {
		return writer.WriteMessages(c.Context, kafkago.Message{Key: t.key(m), Value: m.Body()})
	}), nil
}

// Java is Apache Kafka's KafkaProducer. It demands serializers.
func (tools *Tools) Java(c *loadgen.Clients, t Topic) (loadgen.Producer, error) {
	return tools.startJava(c, "kafka", "KafkaSender", t.arguments()...)
}

// KafkaJS is that library's producer, with one call of send for each record.
func (tools *Tools) KafkaJS(c *loadgen.Clients, t Topic) (loadgen.Producer, error) {
	return tools.startNode(c, "kafkajs_sender.js", t.arguments()...)
}

func (t Topic) arguments() []string {
	return []string{t.Addr, t.Name, strconv.Itoa(t.Size), strconv.FormatBool(t.Keyed)}
}
