package kafkaapp

import (
	"context"
	"log"
	"time"

	"github.com/IBM/sarama"
)

// retryPause separates an application's calls of a library that has returned an error.
const retryPause = 100 * time.Millisecond

type saramaLibrary struct{}

// Sarama returns sarama's AsyncProducer and ConsumerGroup, whose settings are the fields of sarama.Config. The library
// has one logger for the whole process.
func Sarama(logger *log.Logger) Library {
	sarama.Logger = logger
	return saramaLibrary{}
}

func saramaConfig(c Config) (*sarama.Config, error) {
	config := sarama.NewConfig()
	config.ClientID = c.ClientID
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	return config, setFields(config, c.Settings)
}

func (saramaLibrary) Produce(c Config, report Outcome) (Send, error) {
	config, err := saramaConfig(c)
	if err != nil {
		return nil, err
	}
	producer, err := sarama.NewAsyncProducer(c.Bootstrap, config)
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			select {
			case message := <-producer.Successes():
				report(message.Metadata.(Record), nil)
			case failure := <-producer.Errors():
				// sarama also reports its internal control messages, which carry no record.
				if record, ok := failure.Msg.Metadata.(Record); ok {
					report(record, failure.Err)
				}
			}
		}
	}()
	return func(records []Record) {
		for _, record := range records {
			producer.Input() <- &sarama.ProducerMessage{
				Topic: c.Topic, Partition: int32(record.Partition), Value: sarama.ByteEncoder(record.value()), Metadata: record,
			}
		}
	}, nil
}

func (saramaLibrary) Consume(c Config, deliver func(Stored)) error {
	config, err := saramaConfig(c)
	if err != nil {
		return err
	}
	group, err := sarama.NewConsumerGroup(c.Bootstrap, c.Group, config)
	if err != nil {
		return err
	}
	go func() {
		for {
			err := group.Consume(context.Background(), []string{c.Topic}, saramaHandler(deliver))
			c.Log.Println("the session has ended:", err)
			time.Sleep(retryPause)
		}
	}()
	return nil
}

type saramaHandler func(Stored)

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (deliver saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case message, open := <-claim.Messages():
			if !open {
				return nil
			}
			deliver(Decode(message.Partition, message.Offset, message.Value))
			session.MarkMessage(message, "")
		case <-session.Context().Done():
			return nil
		}
	}
}
