package kafkaapp

import (
	"context"
	"errors"
	"time"

	confluent "github.com/confluentinc/confluent-kafka-go/v2/kafka"
)

// Librdkafka is librdkafka, through confluent-kafka-go. Its settings are its properties.
type Librdkafka struct{}

func librdkafkaConfig(c Config, properties map[string]string) *confluent.ConfigMap {
	logs := make(chan confluent.LogEvent, 1000)
	go func() {
		for event := range logs {
			c.Log.Println(event.Tag, event.Message)
		}
	}()
	config := confluent.ConfigMap{"go.logs.channel.enable": true, "go.logs.channel": logs}
	if c.Debug {
		config["debug"] = "broker,metadata,topic,cgrp,eos"
	}
	for name, value := range properties {
		config[name] = value
	}
	return &config
}

type librdkafkaProducer struct {
	*confluent.Producer
	topic string
}

func newLibrdkafkaProducer(c Config, report Outcome) (*librdkafkaProducer, error) {
	config := librdkafkaConfig(c, c.producerProperties())
	(*config)["go.events.channel.size"] = 10_000 // the wrapper's default costs the garbage collector much CPU
	(*config)["go.produce.channel.size"] = 1     // unused
	client, err := confluent.NewProducer(config)
	if err != nil {
		return nil, err
	}
	go func() {
		for event := range client.Events() {
			message, isReport := event.(*confluent.Message)
			if !isReport {
				c.Log.Println(event)
			} else if !c.Transactional {
				report(message.Opaque.(Record), message.TopicPartition.Error)
			}
		}
	}()
	if c.Transactional {
		err = whileRetriable(client.InitTransactions)
	}
	return &librdkafkaProducer{client, c.Topic}, err
}

// transactions replaces the producer after a fatal error, as the library demands. A producer gets one if it aborts a
// transaction of which its coordinator has never heard.
func (p *librdkafkaProducer) transactions(c Config, report Outcome) Send {
	return func(records []Record) {
		report.all(records, p.transact(records))
		fatal := p.GetFatalError()
		if fatal == nil {
			return
		}
		c.Log.Println("replacing the producer:", fatal)
		replacement, err := newLibrdkafkaProducer(c, report)
		if err != nil {
			c.Log.Println(err)
			return
		}
		p.Producer = replacement.Producer
	}
}

// Produce implements Library.
func (Librdkafka) Produce(c Config, report Outcome) (Send, error) {
	producer, err := newLibrdkafkaProducer(c, report)
	if err != nil {
		return nil, err
	}
	if c.Transactional {
		return producer.transactions(c, report), nil
	}
	return func(records []Record) {
		for _, record := range records {
			if err := producer.enqueue(record); err != nil {
				report(record, err)
			}
		}
	}, nil
}

// enqueue waits for room in the buffer, which the library leaves to its caller.
func (p *librdkafkaProducer) enqueue(record Record) error {
	message := &confluent.Message{
		TopicPartition: confluent.TopicPartition{Topic: &p.topic, Partition: int32(record.Partition)},
		Value:          record.value(), Opaque: record,
	}
	for {
		err := p.Produce(message, nil)
		if failure, ok := errors.AsType[confluent.Error](err); !ok || failure.Code() != confluent.ErrQueueFull {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (p *librdkafkaProducer) transact(records []Record) error {
	if err := p.BeginTransaction(); err != nil {
		return err
	}
	for _, record := range records {
		if err := p.enqueue(record); err != nil {
			return errors.Join(err, whileRetriable(p.AbortTransaction))
		}
	}
	if err := whileRetriable(p.CommitTransaction); err != nil {
		return errors.Join(err, whileRetriable(p.AbortTransaction))
	}
	return nil
}

func whileRetriable(call func(context.Context) error) error {
	for {
		err := call(context.Background())
		if failure, ok := errors.AsType[confluent.Error](err); !ok || !failure.IsRetriable() {
			return err
		}
	}
}

// Consume implements Library.
func (Librdkafka) Consume(c Config, deliver func(Stored)) error {
	consumer, err := confluent.NewConsumer(librdkafkaConfig(c, c.consumerProperties()))
	if err != nil {
		return err
	}
	if err := consumer.Subscribe(c.Topic, nil); err != nil {
		return err
	}
	go func() {
		for {
			message, err := consumer.ReadMessage(-1)
			if err != nil {
				c.Log.Println("poll:", err)
				continue
			}
			deliver(Decode(message.TopicPartition.Partition, int64(message.TopicPartition.Offset), message.Value))
		}
	}()
	return nil
}
