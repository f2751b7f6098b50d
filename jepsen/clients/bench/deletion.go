package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/internal/bench/benchtable"
	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/omb"
)

const (
	liveTopic            = "live"
	liveRecordsPerSecond = 200
	deletedBytes         = 1_600_000_000
	// deletionWindow covers the 10 to 15 s until the collector deletes the objects, and the time to free their space.
	deletionWindow = 35 * time.Second
)

// deletion is the command of that name. It measures the send latency of a light load, without and with the deletion of
// a large topic from a file store on the WAL's disk.
type deletion struct {
	*bench
	producer, tail *kgo.Client // of liveTopic; they stay connected from one window to the next
}

func (d *deletion) declare(b *bench, flags *flag.FlagSet) {
	d.bench = b
	b.declarePart(flags)
}

func (d *deletion) measure(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	weir, err := d.startWeir("weir", "--memory", memoryBesideKafka)
	if err != nil {
		return err
	}
	defer weir.Kill()
	large := backlog{"deletion", omb.TunedLoad{Size: 4096, Partitions: 16}, deletedBytes}
	d.producer, err = large.newProducer(weir.Kafka)
	if err != nil {
		return err
	}
	defer d.producer.Close()
	if _, err := kadm.NewClient(d.producer).CreateTopic(ctx, 1, 1, nil, liveTopic); err != nil {
		return err
	}
	d.tail, err = kgo.NewClient(kgo.SeedBrokers(weir.Kafka), kgo.ConsumeTopics(liveTopic))
	if err != nil {
		return err
	}
	defer d.tail.Close()
	if err := large.write(ctx, d.producer); err != nil {
		return err
	}
	for stored := int64(0); stored != bytesBelow(d.dir); { // until the uploads have ended
		stored = bytesBelow(d.dir)
		if _, err := d.sendFor(ctx, settleTime); err != nil {
			return err
		}
	}
	return d.compareWindows(ctx, large.topic)
}

// compareWindows measures one window, and then another at whose start the topic is deleted.
func (d *deletion) compareWindows(ctx context.Context, topic string) error {
	before, err := d.sendFor(ctx, deletionWindow)
	if err != nil {
		return err
	}
	stored := bytesBelow(d.dir)
	deleted := make(chan error, 1)
	go func() {
		_, err := kadm.NewClient(d.producer).DeleteTopic(ctx, topic)
		if err == nil {
			_, err = kafkaops.PurgeTopic(ctx, d.producer, topic, "")
		}
		deleted <- err
	}()
	during, err := d.sendFor(ctx, deletionWindow)
	if err := errors.Join(err, <-deleted); err != nil {
		return err
	}
	freed := stored - bytesBelow(d.dir)
	if freed < deletedBytes/10*9 {
		return fmt.Errorf("only %d of %d bytes were freed within %s, so the latency says nothing about the deletion",
			freed, deletedBytes, deletionWindow)
	}
	d.note("Deletion: one run. Freeing space delays writes mainly on a file system that is mounted with `discard`.")
	d.report(deletionRows(before, during, freed)...)
	return nil
}

// sendFor runs the light load for one window, and returns the latency of its sends.
func (d *deletion) sendFor(ctx context.Context, window time.Duration) (loadgen.Latency, error) {
	plan := loadgen.Plan{
		Rate: loadgen.FixedRate(liveRecordsPerSecond), Payloads: loadgen.TextPayloads(1024), Subscriptions: 1,
		Duration: window,
	}
	res, err := loadgen.Run(ctx, plan, loadgen.NewDriver(func(c *loadgen.Clients) ([]loadgen.Producer, error) {
		c.Repeat(func() error {
			fetches := d.tail.PollFetches(c.Context)
			fetches.EachRecord(func(r *kgo.Record) { c.ReceivedBody(r.Value) })
			return fetches.Err()
		})
		return []loadgen.Producer{loadgen.SendFunc(func(ctx context.Context, m loadgen.Message) {
			record := &kgo.Record{Topic: liveTopic, Value: m.Body()}
			d.producer.Produce(ctx, record, func(_ *kgo.Record, err error) { c.Published(m.Scheduled, err) })
		})}, nil
	}))
	return res.Publish, errors.Join(err, ctx.Err(), checkComplete(res))
}

func deletionRows(before, during loadgen.Latency, freed int64) []benchtable.Row {
	const name = "Kafka, sends while a large topic is deleted"
	once := func(figure float64) benchtable.Cell { return benchtable.Cell{Planned: 1, Runs: []float64{figure}} }
	latency := func(measure string, with, without float64) benchtable.Row {
		return benchtable.Row{
			Case: name, Measure: measure, LessIsBetter: true,
			Volume: once(with), Peer: once(without), PeerName: "weir without a deletion",
		}
	}
	return []benchtable.Row{
		latency("Slowest, ms", during.Max, before.Max),
		latency("p99, ms", during.P99, before.P99),
		{Case: name, Measure: "Space freed meanwhile, GB", Volume: once(float64(freed) / 1e9)},
	}
}
