package devdemo

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topic = "demo"
	// retention keeps a long demo from filling the disk.
	retention = "120000"

	// The rates are in bytes a second. A broker of a local fleet has a capacity of 1 MiB/s, and sends each record three
	// times: to its WAL, in an upload and to the consumer.
	lowRate, peakRate = 100_000, 1_200_000
	wavePeriod        = 3 * time.Minute
	sendEvery         = 20 * time.Millisecond
	// bufferedMax is the size of the producer's buffer. The sender skips its turn rather than block on a full one, which
	// would keep the demo from stopping.
	bufferedMax = 50_000
)

// rateAt returns the traffic of a wave that begins at its lowest point.
func rateAt(elapsed time.Duration) float64 {
	height := math.Sin(math.Pi * elapsed.Seconds() / wavePeriod.Seconds())
	return lowRate + (peakRate-lowRate)*height*height
}

// traffic is the two clients.
type traffic struct {
	ledger
	producer, consumer *kgo.Client
	began              time.Time
	stopSending        context.CancelFunc
	sender, reader     sync.WaitGroup
}

func startTraffic(ctx context.Context, bootstrap []string) (*traffic, error) {
	// The default of 5 s between two requests for metadata would be most of each pause.
	common := []kgo.Opt{kgo.SeedBrokers(bootstrap...), kgo.MetadataMinAge(250 * time.Millisecond)}
	producer, err := kgo.NewClient(append(common, kgo.ClientID("demo-producer"), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(bufferedMax))...)
	if err != nil {
		return nil, err
	}
	settings := map[string]*string{"retention.ms": new(retention)}
	if _, err := kadm.NewClient(producer).CreateTopic(ctx, partitions, -1, settings, topic); err != nil {
		producer.Close()
		return nil, fmt.Errorf("create topic %s: %w", topic, err)
	}
	consumer, err := kgo.NewClient(append(common, kgo.ClientID("demo-consumer"), kgo.ConsumerGroup("demo"),
		kgo.ConsumeTopics(topic))...)
	if err != nil {
		producer.Close()
		return nil, err
	}
	t := &traffic{producer: producer, consumer: consumer, began: time.Now()}
	ctx, t.stopSending = context.WithCancel(ctx)
	t.sender.Go(func() { t.send(ctx) })
	t.reader.Go(t.read)
	return t, nil
}

// send writes to the partitions in turn. A tick that comes late does not make up for the time, so that a machine
// that was suspended sends no burst.
func (t *traffic) send(ctx context.Context) {
	ticker := time.NewTicker(sendEvery)
	defer ticker.Stop()
	var sent int64
	var due float64
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		due += rateAt(time.Since(t.began)) * sendEvery.Seconds() / recordBytes
		for ; due >= 1 && t.producer.BufferedProduceRecords() < bufferedMax; due-- {
			t.produce(int32(sent%partitions), sent/partitions)
			sent++
		}
		due = min(due, 1)
	}
}

func (t *traffic) produce(partition int32, number int64) {
	sentAt := time.Now()
	record := &kgo.Record{Partition: partition, Value: valueOf(partition, number)}
	t.producer.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
		if err != nil {
			t.fail(fmt.Errorf("write record %d to partition %d: %w", number, partition, err))
			return
		}
		t.acknowledge(partition, sentAt, time.Now())
	})
}

// read runs until the consumer is closed. The client retries after errors, and the ledger notices what stays unread.
func (t *traffic) read() {
	for {
		fetches := t.consumer.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachRecord(func(r *kgo.Record) { t.verify(r.Partition, r.Offset, r.Value) })
	}
}

// finish stops the producer, and waits until the consumer has verified every record.
func (t *traffic) finish(ctx context.Context) error {
	t.stopSending()
	t.sender.Wait()
	if err := t.producer.Flush(ctx); err != nil {
		return fmt.Errorf("wait for the last acknowledgements: %w", err)
	}
	for {
		_, unread := t.totals()
		if err := t.err(); err != nil || unread == 0 {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d acknowledged records have not been read: %w", unread, ctx.Err())
		case <-time.After(sendEvery):
		}
	}
}

func (t *traffic) close() {
	t.stopSending()
	t.sender.Wait()
	t.producer.Close()
	t.consumer.Close()
	t.reader.Wait()
}
