package storecheck

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	topic      = "weir-check"
	partitions = 6
	// sendInterval is the time between two records of a partition.
	sendInterval = 20 * time.Millisecond
	noLeader     = -1
)

// load is an idempotent producer that writes to every partition at a steady rate.
type load struct {
	ledger      ledger
	brokers     []string
	client      *kgo.Client
	stopSending context.CancelFunc
	sending     sync.WaitGroup
}

func startLoad(ctx context.Context, brokers []string) (*load, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.MaxBufferedRecords(1<<20),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
	if err != nil {
		return nil, err
	}
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, -1, nil, topic); err != nil {
		client.Close()
		return nil, fmt.Errorf("create a topic: %w", err)
	}
	l := &load{brokers: brokers, client: client}
	ctx, l.stopSending = context.WithCancel(ctx)
	l.sending.Go(func() { l.send(ctx) })
	return l, nil
}

func (l *load) send(ctx context.Context) {
	ticker := time.NewTicker(sendInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		round := l.ledger.beginRound()
		for partition := range int32(partitions) {
			record := &kgo.Record{Partition: partition, Value: valueOf(partition, round)}
			// The end of the load must not fail the records that are still buffered.
			l.client.Produce(context.WithoutCancel(ctx), record, l.ledger.acknowledge)
		}
	}
}

func (l *load) close() {
	l.stopSending()
	l.sending.Wait()
	l.client.Close()
}

// runFor returns once every partition has acknowledged the records that are sent from now until d has passed.
func (l *load) runFor(ctx context.Context, d time.Duration) error {
	return l.awaitRounds(ctx, l.ledger.sentRounds()+int(d/sendInterval))
}

func (l *load) awaitRounds(ctx context.Context, rounds int) error {
	var refusal error
	err := await(ctx, "records are not acknowledged", func(context.Context) bool {
		var acknowledged int
		acknowledged, refusal = l.ledger.acknowledgedRounds()
		return acknowledged >= rounds || refusal != nil
	})
	return errors.Join(refusal, err)
}

// leaders returns the leader of each partition. It asks the one broker that no fault keeps from responding.
func (l *load) leaders(ctx context.Context) ([]int, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(topic)}}
	response, err := request.RequestWith(ctx, l.client.Broker(steadyBroker))
	if err != nil {
		return nil, fmt.Errorf("ask for the partitions' leaders: %w", err)
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != partitions {
		return nil, errors.New("the broker does not list the topic's partitions")
	}
	var leaders []int
	for _, partition := range response.Topics[0].Partitions {
		leaders = append(leaders, int(partition.Leader))
	}
	return leaders, nil
}

// verify ends the load, reads the topic from its start, and returns the number of records.
func (l *load) verify(ctx context.Context) (int, error) {
	l.stopSending()
	l.sending.Wait()
	rounds := l.ledger.sentRounds()
	if err := l.awaitRounds(ctx, rounds); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	logs, err := l.readAll(ctx)
	if err != nil {
		return 0, fmt.Errorf("read the records back: %w", err)
	}
	return rounds * partitions, l.ledger.compare(logs)
}

// readAll reads up to the end that the brokers report, so that a short log is told apart from a slow one.
func (l *load) readAll(ctx context.Context) (logs [partitions][]*kgo.Record, _ error) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(l.brokers...), kgo.ConsumeTopics(topic),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return logs, err
	}
	defer consumer.Close()
	var ends kadm.ListedOffsets
	if err := await(ctx, "the partitions' ends are unknown", func(ctx context.Context) bool {
		ends, err = kadm.NewClient(consumer).ListEndOffsets(ctx, topic)
		return err == nil && ends.Error() == nil && len(ends[topic]) == partitions
	}); err != nil {
		return logs, err
	}
	for partition, end := range ends[topic] {
		for nextOffset(logs[partition]) < end.Offset {
			fetches := consumer.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return logs, err
			}
			for record := range fetches.RecordsAll() {
				logs[record.Partition] = append(logs[record.Partition], record)
			}
		}
	}
	return logs, nil
}

func nextOffset(log []*kgo.Record) int64 {
	if len(log) == 0 {
		return 0
	}
	return log[len(log)-1].Offset + 1
}
