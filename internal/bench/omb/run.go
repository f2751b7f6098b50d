package omb

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// leaveTimeout is how long consumers have to leave their groups.
const leaveTimeout = 5 * time.Second

// Cluster is a cluster to measure.
type Cluster struct {
	Name    string
	Driver  Driver
	Connect []kgo.Opt // seed brokers, TLS and SASL
	// Purge, if set, removes the data that the cluster keeps of a deleted topic.
	Purge func(ctx context.Context, client *kgo.Client, topic string)
}

// Plan is a workload and how to run it.
type Plan struct {
	Workload Workload
	Payloads [][]byte
	InFlight int           // the most unacknowledged records of a producer; by default buffer.memory is the limit
	Drain    time.Duration // how long to wait for outstanding records after the end; default 30 s

	Progress func(loadgen.Sample)  // optional; called every second
	OnLoad   func() (ended func()) // optional; called after the setup, and its result after the drain
}

// Run creates topics, applies the load and deletes the topics. If ctx ends during the load, Run returns what it has
// measured until then, marked as interrupted. A result with Seconds > 0 is valid even if the deletion failed.
func Run(ctx context.Context, plan Plan, cluster Cluster) (loadgen.Result, error) {
	load, driver := plan.On(cluster)
	return loadgen.Run(ctx, load, driver)
}

// On returns the arguments of loadgen.Run for one run on a cluster.
func (p Plan) On(cluster Cluster) (loadgen.Plan, loadgen.Driver) {
	w := p.Workload
	return loadgen.Plan{
		Rate: w.Rate, Payloads: p.Payloads, Subscriptions: w.Subscriptions,
		Warmup: w.Warmup, Duration: w.Duration, Drain: p.Drain, BacklogBytes: w.BacklogBytes, DrainRatio: w.DrainRatio,
		Progress: p.Progress, OnLoad: p.OnLoad,
	}, &session{plan: p, cluster: cluster}
}

// session is the topics and clients of one run on one cluster. It is the loadgen.Driver of the Kafka protocol.
type session struct {
	plan       Plan
	cluster    Cluster
	recorder   *loadgen.Recorder
	admin      *kgo.Client // nil until Open has connected
	resources  *resources
	clients    []*kgo.Client // of the producers and consumers
	disconnect func()
	consuming  sync.WaitGroup
	probes     atomic.Int64 // that consumers have received
}

func (s *session) Open(ctx context.Context, rec *loadgen.Recorder) (_ []loadgen.Producer, err error) {
	s.admin, err = kgo.NewClient(slices.Concat(s.cluster.Connect,
		[]kgo.Opt{
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100 * time.Millisecond),
			kgo.UnknownTopicRetries(-1), // a broker may take seconds to create partitions; the setup has a timeout
		})...)
	if err != nil {
		return nil, err
	}
	s.recorder = rec
	s.resources = newResources(kadm.NewClient(s.admin), func(ctx context.Context, topic string) {
		if s.cluster.Purge != nil {
			s.cluster.Purge(ctx, s.admin, topic)
		}
	})
	connected, disconnect := context.WithCancel(context.WithoutCancel(ctx))
	s.disconnect = disconnect
	if err := s.resources.createTopics(ctx, s.plan.Workload, s.cluster.Driver); err != nil {
		return nil, err
	}
	producers, err := s.startClients(ctx, kgo.WithContext(connected))
	if err != nil {
		return nil, fmt.Errorf("the driver's client settings: %w", err)
	}
	return producers, s.awaitReady(ctx)
}

func (s *session) startClients(ctx context.Context, lifetime kgo.Opt) (producers []loadgen.Producer, _ error) {
	w, driver := s.plan.Workload, s.cluster.Driver
	base := append(slices.Clone(s.cluster.Connect),
		lifetime, kgo.MetadataMinAge(250*time.Millisecond), kgo.UnknownTopicRetries(-1))
	for _, topic := range s.resources.topics {
		for range w.Producers {
			client, err := kgo.NewClient(slices.Concat(base, driver.producerOptions(w.MessageSize),
				[]kgo.Opt{kgo.MaxBufferedRecords(cmp.Or(s.plan.InFlight, 1<<19))})...)
			if err != nil {
				return nil, err
			}
			s.clients = append(s.clients, client)
			producers = append(producers, &producer{client: client, topic: topic, plan: &s.plan, recorder: s.recorder})
		}
		for i := range w.Subscriptions {
			group := fmt.Sprintf("%s-sub-%d", topic, i)
			s.resources.groups = append(s.resources.groups, group)
			sub := &subscription{recorder: s.recorder, next: make([]int64, w.Partitions), probes: &s.probes}
			for range w.Consumers {
				client, err := kgo.NewClient(slices.Concat(base, driver.consumer,
					[]kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic)})...)
				if err != nil {
					return nil, err
				}
				s.clients = append(s.clients, client)
				s.consuming.Go(func() { sub.consume(ctx, client, driver.autoCommit) })
			}
		}
	}
	return producers, nil
}

// awaitReady waits until the groups are stable and a probe record has passed through every partition.
func (s *session) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, loadgen.SetupTimeout)
	defer cancel()
	w := s.plan.Workload
	for _, group := range s.resources.groups {
		err := s.recorder.Await(ctx, "the consumers to join group "+group, func() bool {
			described, _ := s.resources.admin.DescribeGroups(ctx, group) // the consumers report the same errors
			return described[group].State == "Stable" && len(described[group].Members) == w.Consumers
		})
		if err != nil {
			return err
		}
	}
	probes := w.Topics * w.Partitions
	outcomes := make(chan error, probes)
	for _, topic := range s.resources.topics {
		for partition := range w.Partitions {
			record := &kgo.Record{Topic: topic, Partition: int32(partition), Key: []byte("probe"), Value: []byte{}}
			s.admin.Produce(ctx, record, func(_ *kgo.Record, err error) { outcomes <- err })
		}
	}
	err := s.recorder.Await(ctx, "the probe records to be acknowledged", func() bool { return len(outcomes) == probes })
	if err != nil {
		return err
	}
	for range probes {
		if err := <-outcomes; err != nil {
			return fmt.Errorf("produce a probe record: %w", err)
		}
	}
	return s.recorder.Await(ctx, "the consumers to receive the probe records", func() bool {
		return s.probes.Load() >= int64(probes*w.Subscriptions)
	})
}

// Close closes the clients, and deletes the topics and groups.
func (s *session) Close(ctx context.Context) error {
	if s.admin == nil {
		return nil
	}
	defer s.admin.Close()
	s.closeClients()
	return s.resources.remove(ctx)
}

// closeClients cuts the connections if the cluster does not respond.
func (s *session) closeClients() {
	defer s.disconnect()
	defer time.AfterFunc(leaveTimeout, s.disconnect).Stop()
	s.consuming.Wait()
	var closing sync.WaitGroup
	for _, client := range s.clients {
		closing.Go(client.Close)
	}
	closing.Wait()
}
