package omb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	tick         = 20 * time.Millisecond
	setupTimeout = 2 * time.Minute
	leaveTimeout = 5 * time.Second // for consumers to leave their groups
	maxSamples   = 1000
	never        = math.MaxInt64 / 2
)

var errInterrupted = errors.New("interrupted")

// Cluster is a cluster to measure.
type Cluster struct {
	Name    string
	Driver  Driver
	Connect []kgo.Opt // seed brokers, TLS and SASL
}

// Plan is a workload and how to run it.
type Plan struct {
	Workload Workload
	Payloads [][]byte
	InFlight int           // the most unacknowledged records of a producer; by default buffer.memory is the limit
	Drain    time.Duration // how long to wait for outstanding records after the end; default 30 s

	Progress func(Sample)          // optional; called every second
	OnLoad   func() (ended func()) // optional; called after the setup, and its result after the drain
}

// run is one measurement of one cluster.
type run struct {
	Plan
	cluster   Cluster
	resources *resources
	recorder  *recorder
	producers []*producer
	consumers []*kgo.Client
	consuming sync.WaitGroup
	probes    atomic.Int64 // that consumers have received
	paused    atomic.Bool
}

// Run creates topics, applies the load and deletes the topics. If ctx ends during the load, Run returns what it has
// measured until then, marked as interrupted. A result with Seconds > 0 is valid even if the deletion failed.
func Run(ctx context.Context, plan Plan, cluster Cluster) (res Result, err error) {
	admin, err := kgo.NewClient(slices.Concat(cluster.Connect,
		[]kgo.Opt{
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100 * time.Millisecond),
			kgo.UnknownTopicRetries(-1), // a broker may take seconds to create partitions; the setup has a timeout
		})...)
	if err != nil {
		return res, err
	}
	defer admin.Close()
	w := plan.Workload
	r := &run{Plan: plan, cluster: cluster, resources: newResources(kadm.NewClient(admin)), recorder: &recorder{
		epoch: time.Now(), warmup: w.Warmup, subscriptions: int64(w.Subscriptions),
		publish: latencies{run: newHistogram()}, endToEnd: latencies{run: newHistogram()},
	}}
	defer func() { err = errors.Join(err, r.resources.remove(ctx)) }()
	if err := r.resources.createTopics(ctx, w, cluster.Driver); err != nil {
		return res, err
	}
	consuming, stopConsuming := context.WithCancel(ctx)
	connected, disconnect := context.WithCancel(context.WithoutCancel(ctx))
	defer disconnect()
	defer r.closeClients(disconnect)
	defer stopConsuming()
	if err := r.startClients(consuming, kgo.WithContext(connected)); err != nil {
		return res, fmt.Errorf("the driver's client settings: %w", err)
	}
	if err := r.awaitReady(ctx, admin); err != nil {
		return res, err
	}
	return r.measure(ctx), nil
}

func (r *run) startClients(ctx context.Context, lifetime kgo.Opt) error {
	w, driver := r.Workload, r.cluster.Driver
	base := append(slices.Clone(r.cluster.Connect),
		lifetime, kgo.MetadataMinAge(250*time.Millisecond), kgo.UnknownTopicRetries(-1))
	for _, topic := range r.resources.topics {
		for range w.Producers {
			client, err := kgo.NewClient(slices.Concat(base, driver.producerOptions(w.MessageSize),
				[]kgo.Opt{kgo.MaxBufferedRecords(cmp.Or(r.InFlight, 1<<19))})...)
			if err != nil {
				return err
			}
			r.producers = append(r.producers, &producer{
				client: client, topic: topic, plan: &r.Plan, recorder: r.recorder,
				schedule: newSchedule(w.Rate, len(r.producers), w.Topics*w.Producers),
			})
		}
		for i := range w.Subscriptions {
			group := fmt.Sprintf("%s-sub-%d", topic, i)
			r.resources.groups = append(r.resources.groups, group)
			s := &subscription{recorder: r.recorder, next: make([]int64, w.Partitions), probes: &r.probes, paused: &r.paused}
			for range w.Consumers {
				client, err := kgo.NewClient(slices.Concat(base, driver.consumer,
					[]kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic)})...)
				if err != nil {
					return err
				}
				r.consumers = append(r.consumers, client)
				r.consuming.Go(func() { s.consume(ctx, client, driver.autoCommit) })
			}
		}
	}
	return nil
}

// closeClients calls disconnect if the cluster does not respond.
func (r *run) closeClients(disconnect func()) {
	defer time.AfterFunc(leaveTimeout, disconnect).Stop()
	r.consuming.Wait()
	var closing sync.WaitGroup
	for _, p := range r.producers {
		closing.Go(p.client.Close)
	}
	for _, client := range r.consumers {
		closing.Go(client.Close)
	}
	closing.Wait()
}

// awaitReady waits until the groups are stable and a probe record has passed through every partition and producer.
func (r *run) awaitReady(ctx context.Context, admin *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	w := r.Workload
	for _, group := range r.resources.groups {
		if !await(ctx, func() bool {
			described, _ := r.resources.admin.DescribeGroups(ctx, group) // the consumers report the same errors
			return described[group].State == "Stable" && len(described[group].Members) == w.Consumers
		}) {
			return r.setupError(ctx, "the consumers to join group "+group)
		}
	}
	probes := w.Topics * (w.Partitions + w.Producers)
	outcomes := make(chan error, probes)
	probe := func(client *kgo.Client, topic string, partition int) {
		record := &kgo.Record{Topic: topic, Partition: int32(partition), Key: []byte("probe"), Value: []byte{}}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) { outcomes <- err })
	}
	for _, topic := range r.resources.topics {
		for partition := range w.Partitions {
			probe(admin, topic, partition)
		}
	}
	for _, p := range r.producers {
		probe(p.client, p.topic, 0)
	}
	for range probes {
		select {
		case err := <-outcomes:
			if err != nil {
				return fmt.Errorf("produce a probe record: %w", err)
			}
		case <-ctx.Done():
			return r.setupError(ctx, "the probe records to be acknowledged")
		}
	}
	if !await(ctx, func() bool { return r.probes.Load() >= int64(probes*w.Subscriptions) }) {
		return r.setupError(ctx, "the consumers to receive the probe records")
	}
	return nil
}

func (r *run) setupError(ctx context.Context, what string) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return errInterrupted
	}
	return withMessage(fmt.Errorf("waiting for %s: %w", what, ctx.Err()), r.recorder.close(0).FirstError)
}

// await polls until done returns true or ctx ends.
func await(ctx context.Context, done func() bool) bool {
	for !done() {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(tick):
		}
	}
	return true
}

// measure applies the load, and samples it until it has drained.
func (r *run) measure(ctx context.Context) Result {
	w, rec := r.Workload, r.recorder
	if r.OnLoad != nil {
		defer r.OnLoad()()
	}
	if rec.end.Store(int64(w.Warmup + w.Duration)); w.BacklogBytes > 0 {
		rec.end.Store(never)
	}
	m := newMonitor(r)
	rec.offset.Store(int64(time.Since(rec.epoch)))
	producing, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	var running atomic.Int64
	running.Store(int64(len(r.producers)))
	for _, p := range r.producers {
		go func() {
			defer running.Add(-1)
			p.run(producing)
		}()
	}
	finished := await(ctx, func() bool {
		m.step()
		drained := rec.now() >= rec.endTime() && running.Load() == 0 && rec.backlog() == 0
		return drained || rec.now() >= rec.endTime()+cmp.Or(r.Drain, 30*time.Second)
	})
	if !finished {
		rec.interrupt()
	}
	abandon()
	for _, p := range r.producers {
		p.client.Close()
	}
	await(context.WithoutCancel(ctx), func() bool { return running.Load() == 0 && rec.pending.Load() == 0 })
	r.producers = nil
	res := rec.close(w.MessageSize)
	res.Samples, res.MaxBacklog = m.samples, m.maxBacklog
	return res
}
