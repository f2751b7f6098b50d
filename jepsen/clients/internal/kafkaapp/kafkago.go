package kafkaapp

import (
	"context"
	"errors"
	"log"
	"maps"
	"net"
	"slices"
	"time"

	kafkago "github.com/segmentio/kafka-go"
)

// KafkaGo is kafka-go. Its settings are the fields of Writer and of ReaderConfig.
type KafkaGo struct{}

// kafkaGoQueue is how many records of a partition wait for the Writer, which has no buffer and blocks each call.
const kafkaGoQueue = 500

// Produce implements Library. One caller for each partition keeps its records in order.
func (KafkaGo) Produce(c Config, report Outcome) (Send, error) {
	writer := &kafkago.Writer{
		Addr: kafkago.TCP(c.Bootstrap...), Topic: c.Topic, ErrorLogger: c.Log,
		// This is DefaultTransport, which is global, with a client id.
		Transport: &kafkago.Transport{ClientID: c.ClientID, Dial: (&net.Dialer{Timeout: 3 * time.Second}).DialContext},
		Balancer:  kafkago.BalancerFunc(func(m kafkago.Message, _ ...int) int { return m.WriterData.(Record).Partition }),
	}
	if err := setFields(writer, c.Settings); err != nil {
		return nil, err
	}
	queues := map[int]chan kafkago.Message{}
	return func(records []Record) {
		for _, record := range records {
			if queues[record.Partition] == nil {
				queues[record.Partition] = make(chan kafkago.Message, kafkaGoQueue)
				go writeQueue(writer, queues[record.Partition], report)
			}
			queues[record.Partition] <- kafkago.Message{Value: record.value(), WriterData: record}
		}
	}, nil
}

func writeQueue(writer *kafkago.Writer, queue <-chan kafkago.Message, report Outcome) {
	for first := range queue {
		messages := []kafkago.Message{first}
		for range len(queue) {
			messages = append(messages, <-queue)
		}
		err := writer.WriteMessages(context.Background(), messages...)
		each, itemized := errors.AsType[kafkago.WriteErrors](err)
		for i, message := range messages {
			if itemized {
				err = each[i]
			}
			report(message.WriterData.(Record), err)
		}
	}
}

// Consume implements Library.
func (KafkaGo) Consume(c Config, deliver func(Stored)) error {
	dialer := *kafkago.DefaultDialer
	dialer.ClientID = c.ClientID
	config := kafkago.ReaderConfig{
		Brokers: c.Bootstrap, GroupID: c.Group, Topic: c.Topic, Dialer: &dialer, ErrorLogger: c.Log,
	}
	if c.Debug {
		config.Logger = c.Log
	}
	if err := errors.Join(setFields(&config, c.Settings), config.Validate()); err != nil {
		return err
	}
	go readAndCommit(kafkago.NewReader(config), deliver, c.Log)
	return nil
}

// readAndCommit commits once a second. ReadMessage would wait for a commit after each record, and fall behind.
func readAndCommit(reader *kafkago.Reader, deliver func(Stored), logger *log.Logger) {
	latest := map[int]kafkago.Message{}
	committed := time.Now()
	for {
		message, err := reader.FetchMessage(context.Background())
		if err != nil {
			logger.Println("fetch:", err)
			time.Sleep(retryPause)
			continue
		}
		deliver(Decode(int32(message.Partition), message.Offset, message.Value))
		latest[message.Partition] = message
		if time.Since(committed) < time.Second {
			continue
		}
		if err := reader.CommitMessages(context.Background(), slices.Collect(maps.Values(latest))...); err != nil {
			logger.Println("commit:", err)
		}
		committed = time.Now()
	}
}
