//go:build simulated

package simulated

import (
	"context"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	kafkagoplain "github.com/segmentio/kafka-go/sasl/plain"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func franzOptions(m member) []kgo.Opt {
	if !m.isSecure {
		return []kgo.Opt{kgo.SeedBrokers(m.brokers...), kgo.Dialer(m.DialContext)}
	}
	login := scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	return []kgo.Opt{kgo.SeedBrokers(m.brokers...), kgo.Dialer(m.DialTLSContext), kgo.SASL(login)}
}

func consumeWithFranz(ctx context.Context, m member) error {
	client, err := kgo.NewClient(append(franzOptions(m), kgo.ConsumerGroup(groupName), kgo.ConsumeTopics(ordersTopic))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollRecords(ctx, 5).EachRecord(func(r *kgo.Record) { m.handle(string(r.Value)) })
	}
	return ctx.Err()
}

func transactWithFranz(ctx context.Context, m member) error {
	session, err := kgo.NewGroupTransactSession(append(franzOptions(m),
		kgo.ConsumerGroup(groupName), kgo.ConsumeTopics(ordersTopic), kgo.TransactionalID(m.name))...)
	if err != nil {
		return err
	}
	defer session.Close()
	for ctx.Err() == nil {
		records := session.PollRecords(ctx, 5).Records()
		if len(records) == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		var results []*kgo.Record
		for _, r := range records {
			m.handle(string(r.Value))
			results = append(results, &kgo.Record{Topic: shippedTopic, Value: r.Value})
		}
		isProduced := session.ProduceSync(ctx, results...).FirstErr() == nil
		if _, err := session.End(ctx, kgo.TransactionEndTry(isProduced)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func consumeWithKafkaGo(ctx context.Context, m member) error {
	dialer := *kafkago.DefaultDialer
	dialer.DialFunc = m.DialContext
	if m.isSecure {
		dialer.TLS = m.TLSConfig()
		dialer.SASLMechanism = kafkagoplain.Mechanism{Username: user, Password: password}
	}
	reader := kafkago.NewReader(kafkago.ReaderConfig{
		Brokers: m.brokers, GroupID: groupName, Topic: ordersTopic, Dialer: &dialer,
	})
	defer func() { _ = reader.Close() }() // it has only read
	for {
		message, err := reader.FetchMessage(ctx)
		if err != nil {
			return err
		}
		m.handle(string(message.Value))
		if err := reader.CommitMessages(ctx, message); err != nil {
			m.Logf("failed to commit: %v", err)
		}
	}
}

func consumeWithSarama(ctx context.Context, m member) error {
	config := sarama.NewConfig()
	config.Net.Proxy.Enable = true
	config.Net.Proxy.Dialer = m.Machine
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	if m.isSecure {
		config.Net.TLS.Enable = true
		config.Net.TLS.Config = m.TLSConfig()
		config.Net.SASL.Enable = true
		config.Net.SASL.User = user
		config.Net.SASL.Password = password
	}
	group, err := sarama.NewConsumerGroup(m.brokers, groupName, config)
	if err != nil {
		return err
	}
	defer func() { _ = group.Close() }() // what it cannot commit is handled again
	for err == nil && ctx.Err() == nil {
		err = group.Consume(ctx, []string{ordersTopic}, saramaHandler{m})
	}
	return err
}

type saramaHandler struct{ member }

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case <-session.Context().Done():
			return nil
		case message, isOpen := <-claim.Messages():
			if !isOpen {
				return nil
			}
			h.handle(string(message.Value))
			session.MarkMessage(message, "")
		}
	}
}
