package kafkaapp

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// FranzGo is franz-go. Its settings are the options in franzDurations.
type FranzGo struct{}

var franzDurations = map[string]func(time.Duration) kgo.Opt{
	"DialTimeout":            kgo.DialTimeout,
	"MetadataMaxAge":         kgo.MetadataMaxAge,
	"MetadataMinAge":         kgo.MetadataMinAge,
	"RequestTimeoutOverhead": kgo.RequestTimeoutOverhead,
	"ProduceRequestTimeout":  func(d time.Duration) kgo.Opt { return kgo.ProduceRequestTimeout(d) },
	"FetchMaxWait":           func(d time.Duration) kgo.Opt { return kgo.FetchMaxWait(d) },
}

func newFranz(c Config, options []kgo.Opt) (*kgo.Client, error) {
	for name, text := range c.Settings {
		duration, err := time.ParseDuration(text)
		if err != nil || franzDurations[name] == nil {
			return nil, fmt.Errorf("the setting %s=%s: give a duration for one of %v", name, text,
				slices.Sorted(maps.Keys(franzDurations)))
		}
		options = append(options, franzDurations[name](duration))
	}
	level := kgo.LogLevelInfo
	if c.Debug {
		level = kgo.LogLevelDebug
	}
	logger := kgo.BasicLogger(c.Log.Writer(), level, func() string { return time.Now().Format("15:04:05.000000 ") })
	options = append(options, kgo.SeedBrokers(c.Bootstrap...), kgo.ClientID(c.ClientID), kgo.WithLogger(logger))
	return kgo.NewClient(options...)
}

// Produce implements Library.
func (FranzGo) Produce(c Config, report Outcome) (Send, error) {
	options := []kgo.Opt{kgo.DefaultProduceTopic(c.Topic), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if c.NoAcks {
		options = append(options, kgo.RequiredAcks(kgo.NoAck()))
	}
	if c.NoAcks || c.NoIdempotence {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	if c.Transactional {
		options = append(options, kgo.TransactionalID(c.TransactionalID))
	}
	client, err := newFranz(c, options)
	if err != nil {
		return nil, err
	}
	if c.Transactional {
		return func(records []Record) { report.all(records, franzTransaction(client, records)) }, nil
	}
	return func(records []Record) {
		for _, record := range records {
			client.Produce(context.Background(), franzRecord(record), func(_ *kgo.Record, err error) { report(record, err) })
		}
	}, nil
}

func franzRecord(r Record) *kgo.Record {
	return &kgo.Record{Partition: int32(r.Partition), Value: r.value()}
}

func franzTransaction(client *kgo.Client, records []Record) error {
	ctx := context.Background()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var batch []*kgo.Record
	for _, record := range records {
		batch = append(batch, franzRecord(record))
	}
	err := client.ProduceSync(ctx, batch...).FirstErr()
	if err == nil {
		err = client.EndTransaction(ctx, kgo.TryCommit)
	}
	if err != nil {
		return errors.Join(err, client.EndTransaction(ctx, kgo.TryAbort))
	}
	return nil
}

// Consume implements Library.
func (FranzGo) Consume(c Config, deliver func(Stored)) error {
	options := []kgo.Opt{kgo.ConsumeTopics(c.Topic), kgo.ConsumerGroup(c.Group)}
	if c.Transactional {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if c.ConsumerProtocol {
		options = append(options, kgo.ServerSideBalancer())
	}
	client, err := newFranz(c, options)
	if err != nil {
		return err
	}
	go func() {
		for {
			fetches := client.PollFetches(context.Background())
			fetches.EachError(func(_ string, partition int32, err error) { c.Log.Printf("poll %d: %v", partition, err) })
			fetches.EachRecord(func(r *kgo.Record) { deliver(Decode(r.Partition, r.Offset, r.Value)) })
		}
	}()
	return nil
}
