//go:build simulated

package simulated

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/weirtest"
)

func TestFranzGo(t *testing.T) { testKafka(t, newFranz) }

func TestSarama(t *testing.T) { testKafka(t, newSarama) }

func TestKafkaGo(t *testing.T) { testKafka(t, newKafkaGo) }

type franzClient struct{ *kgo.Client }

func newFranz(t testing.TB, brokers []string, m *weirtest.Machine) kafkaClient {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.Dialer(m.DialContext))
	must(t, err)
	return franzClient{client}
}

func (c franzClient) produce(ctx context.Context, value string) (int64, int, error) {
	record, err := c.ProduceSync(ctx, &kgo.Record{Topic: partition.Topic, Value: []byte(value)}).First()
	return record.Offset, 0, err
}

func (c franzClient) endOffset(ctx context.Context) (int64, error) {
	ends, err := kadm.NewClient(c.Client).ListEndOffsets(ctx, partition.Topic)
	end, isListed := ends.Lookup(partition.Topic, 0)
	if err == nil && !isListed {
		err = errors.New("the partition is not listed")
	}
	return end.Offset, errors.Join(err, end.Err)
}

// consume never gives up, so it is called only once.
func (c franzClient) consume(ctx context.Context, from int64, handle func(int64, string) bool) error {
	c.AddConsumePartitions(map[string]map[int32]kgo.Offset{partition.Topic: {0: kgo.NewOffset().At(from)}})
	for ctx.Err() == nil {
		for _, record := range c.PollFetches(ctx).Records() {
			if !handle(record.Offset, string(record.Value)) {
				return nil
			}
		}
	}
	return ctx.Err()
}

func (c franzClient) close() { c.Close() }

type saramaClient struct {
	client   sarama.Client
	producer sarama.SyncProducer
}

func newSarama(t testing.TB, brokers []string, m *weirtest.Machine) kafkaClient {
	config := sarama.NewConfig()
	config.Net.Proxy.Enable = true
	config.Net.Proxy.Dialer = m
	config.Producer.Return.Successes = true
	client, err := sarama.NewClient(brokers, config)
	for err != nil {
		m.Logf("failed to connect: %v", err)
		time.Sleep(retryPause)
		client, err = sarama.NewClient(brokers, config)
	}
	producer, err := sarama.NewSyncProducerFromClient(client)
	must(t, err)
	return saramaClient{client, producer}
}

func (c saramaClient) produce(_ context.Context, value string) (int64, int, error) {
	_, offset, err := c.producer.SendMessage(&sarama.ProducerMessage{
		Topic: partition.Topic, Value: sarama.StringEncoder(value),
	})
	return offset, 1 + c.client.Config().Producer.Retry.Max, err
}

func (c saramaClient) endOffset(context.Context) (int64, error) {
	return c.client.GetOffset(partition.Topic, 0, sarama.OffsetNewest)
}

func (c saramaClient) consume(ctx context.Context, from int64, handle func(int64, string) bool) error {
	consumer, err := sarama.NewConsumerFromClient(c.client)
	if err != nil {
		return err
	}
	reader, err := consumer.ConsumePartition(partition.Topic, 0, from)
	if err != nil {
		_ = c.client.RefreshMetadata(partition.Topic) // the next attempt shows whether that has helped
		return err
	}
	defer reader.AsyncClose()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case message, isOpen := <-reader.Messages():
			if !isOpen {
				return errors.New("the consumer has given up")
			}
			if !handle(message.Offset, string(message.Value)) {
				return nil
			}
		}
	}
}

func (c saramaClient) close() {
	_ = c.producer.Close() // the history has the outcome of every message
	_ = c.client.Close()
}

// kafkaGoAttempts is the default of Writer.MaxAttempts.
const kafkaGoAttempts = 10

type kafkaGoClient struct {
	brokers    []string
	machine    *weirtest.Machine
	writer     *kafkago.Writer
	lastOffset int64
}

func newKafkaGo(_ testing.TB, brokers []string, m *weirtest.Machine) kafkaClient {
	c := &kafkaGoClient{brokers: brokers, machine: m}
	c.writer = &kafkago.Writer{
		Addr: kafkago.TCP(brokers...), Topic: partition.Topic, Transport: &kafkago.Transport{Dial: m.DialContext},
		RequiredAcks: kafkago.RequireAll, BatchSize: 1,
		Completion: func(written []kafkago.Message, _ error) { c.lastOffset = written[0].Offset },
	}
	return c
}

func (c *kafkaGoClient) produce(ctx context.Context, value string) (int64, int, error) {
	err := c.writer.WriteMessages(ctx, kafkago.Message{Value: []byte(value)})
	return c.lastOffset, kafkaGoAttempts, err
}

func (c *kafkaGoClient) endOffset(ctx context.Context) (int64, error) {
	client := &kafkago.Client{Addr: c.writer.Addr, Transport: c.writer.Transport, Timeout: 10 * time.Second}
	listed, err := client.ListOffsets(ctx, &kafkago.ListOffsetsRequest{
		Topics: map[string][]kafkago.OffsetRequest{partition.Topic: {kafkago.LastOffsetOf(0)}},
	})
	if err != nil {
		return 0, err
	}
	end := listed.Topics[partition.Topic][0]
	return end.LastOffset, end.Error
}

func (c *kafkaGoClient) consume(ctx context.Context, from int64, handle func(int64, string) bool) error {
	reader := kafkago.NewReader(kafkago.ReaderConfig{
		Brokers: c.brokers, Topic: partition.Topic, Dialer: &kafkago.Dialer{DialFunc: c.machine.DialContext},
	})
	defer func() { _ = reader.Close() }() // it has only read
	err := reader.SetOffset(from)
	for err == nil {
		var message kafkago.Message
		message, err = reader.ReadMessage(ctx)
		if err == nil && !handle(message.Offset, string(message.Value)) {
			break
		}
	}
	return err
}

func (c *kafkaGoClient) close() { _ = c.writer.Close() } // the history has the outcome of every message
