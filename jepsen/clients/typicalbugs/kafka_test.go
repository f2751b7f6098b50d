//go:build simulated

package typicalbugs

import (
	"context"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	groupName = "workers"
	// A sink stores its rows once it has batchSize of them, or after flushInterval without a new one.
	batchSize     = 10
	flushInterval = 5 * time.Second
)

func kafka(consume func(context.Context, process) error) clients {
	return clients{createTopic, writeWithFranz, consume}
}

func createTopic(_ context.Context, p process) error {
	p.world.CreateTopic(queueName, 3)
	return nil
}

func newFranz(p process, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(p.world.Addrs()...), kgo.Dialer(p.DialContext))...)
}

func writeWithFranz(ctx context.Context, p process) error {
	client, err := newFranz(p, kgo.DefaultProduceTopic(queueName))
	if err != nil {
		return err
	}
	defer client.Close()
	return p.sendEach(func(job string) error { return client.ProduceSync(ctx, kgo.KeyStringRecord(job, job)).FirstErr() })
}

func readWithFranz(ctx context.Context, p process) error {
	client, err := newFranz(p, kgo.ConsumeTopics(queueName))
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { p.work(string(r.Value)) })
	}
	return nil
}

// sinkWithFranz has the bug that it forgets its rows when partitions are revoked, also those of the partitions that
// it keeps. The fix stores them first.
func sinkWithFranz(ctx context.Context, p process) error {
	var rows []string
	onRevoke := func(_ context.Context, _ *kgo.Client, revoked map[string][]int32) {
		if len(revoked) == 0 {
			return
		}
		if !*bug {
			p.work(rows...)
		}
		rows = nil
	}
	client, err := newFranz(p, kgo.ConsumerGroup(groupName), kgo.ConsumeTopics(queueName), kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsRevoked(onRevoke))
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	for ctx.Err() == nil {
		polling, cancel := context.WithTimeout(ctx, flushInterval)
		records := client.PollFetches(polling).Records()
		cancel()
		for _, record := range records {
			rows = append(rows, string(record.Value))
		}
		if len(rows) >= batchSize || len(records) == 0 {
			p.work(rows...)
			rows = nil
			_ = client.CommitUncommittedOffsets(ctx) // the rows are otherwise stored again, which is allowed
		}
		client.AllowRebalance()
	}
	return nil
}

// sinkWithSarama has the bug that it marks a message as it buffers that. The fix marks what it has stored.
func sinkWithSarama(ctx context.Context, p process) error {
	config := sarama.NewConfig()
	config.Net.Proxy.Enable = true
	config.Net.Proxy.Dialer = p.Machine
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	group, err := sarama.NewConsumerGroup(p.world.Addrs(), groupName, config)
	if err != nil {
		return err
	}
	defer func() { _ = group.Close() }() // what it cannot commit is stored again
	for err == nil && ctx.Err() == nil {
		err = group.Consume(ctx, []string{queueName}, saramaSink{p})
	}
	return err
}

type saramaSink struct{ process }

func (saramaSink) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaSink) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (s saramaSink) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	var rows []string
	var last *sarama.ConsumerMessage
	flushes := time.NewTicker(flushInterval)
	defer flushes.Stop()
	for {
		select {
		case <-session.Context().Done():
			return nil
		case message, isOpen := <-claim.Messages():
			if !isOpen {
				return nil
			}
			rows = append(rows, string(message.Value))
			last = message
			if *bug {
				session.MarkMessage(message, "")
			}
		case <-flushes.C:
			if len(rows) > 0 {
				s.work(rows...)
				session.MarkMessage(last, "")
				rows = nil
			}
		}
	}
}

// readWithKafkaGo has the bug that it calls ReadMessage, which commits. The fix commits after the work.
func readWithKafkaGo(ctx context.Context, p process) error {
	reader := kafkago.NewReader(kafkago.ReaderConfig{
		Brokers: p.world.Addrs(), GroupID: groupName, Topic: queueName, Dialer: &kafkago.Dialer{DialFunc: p.DialContext},
	})
	defer func() { _ = reader.Close() }() // it has only read
	next := reader.FetchMessage
	if *bug {
		next = reader.ReadMessage
	}
	for {
		message, err := next(ctx)
		if err != nil {
			return err
		}
		p.work(string(message.Value))
		if !*bug {
			_ = reader.CommitMessages(ctx, message) // the job is otherwise done again, which is allowed
		}
	}
}

// writeWithKafkaGo has the bug that it keeps the Writer's default, which awaits no acknowledgement.
func writeWithKafkaGo(ctx context.Context, p process) error {
	transport := &kafkago.Transport{Dial: p.DialContext}
	defer transport.CloseIdleConnections()
	writer := &kafkago.Writer{Addr: kafkago.TCP(p.world.Addrs()...), Topic: queueName, Transport: transport}
	if !*bug {
		writer.RequiredAcks = kafkago.RequireAll
	}
	defer func() { _ = writer.Close() }() // every write has returned
	return p.sendEach(func(job string) error { return writer.WriteMessages(ctx, kafkago.Message{Value: []byte(job)}) })
}
