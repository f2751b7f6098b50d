package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/internal/bench/rig"
	"github.com/weirmq/weir/jepsen/clients/internal/testcluster"
)

const (
	killedTopic = "killed"
	// backlogRecords is a count and not a time, so that both binaries hold and recover the same data.
	backlogRecords  = 200_000
	failoverRecords = 10_000
	// restTime lets a new server finish its start before its memory counts as idle.
	restTime = 500 * time.Millisecond
	// killTimeout bounds a run whose clients would retry for ever.
	killTimeout = 2 * time.Minute
)

func (r *releaseTable) backlogCase() releaseCase {
	return releaseCase{
		name: "backlog", label: "Kafka, 200,000 records and `kill -9`", run: r.runBacklog,
		measures: []measure{
			{"Idle RSS, MiB", true},
			{"Consuming, MB/s", false},
			{"Peak RSS, MiB", true},
			{"Ready after the kill, s", true},
			{"All consumed after the kill, s", true},
		},
	}
}

// runBacklog writes and reads a backlog, kills the server, and reads the backlog again from its next process.
func (r *releaseTable) runBacklog(ctx context.Context, s subject) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	server, err := r.startSubject(s, "kafka")
	if err != nil {
		return nil, err
	}
	defer server.Close()
	pause(ctx, restTime)
	idle, err := server.Memory()
	if err != nil {
		return nil, err
	}
	if err := writeBacklog(ctx, server.Kafka, backlogRecords); err != nil {
		return nil, err
	}
	began := time.Now()
	if err := readBacklog(ctx, server.Kafka); err != nil {
		return nil, err
	}
	megabytesPerSecond := backlogRecords * ordinarySize / 1e6 / time.Since(began).Seconds()
	loaded, err := server.Memory()
	if err != nil {
		return nil, err
	}
	server.Kill()
	began = time.Now()
	if err := server.Restart(); err != nil {
		return nil, err
	}
	ready := time.Since(began)
	if err := readBacklog(ctx, server.Kafka); err != nil {
		return nil, fmt.Errorf("after the restart: %w", err)
	}
	return []float64{
		float64(idle.Resident) / (1 << 20), megabytesPerSecond, float64(loaded.Peak) / (1 << 20),
		ready.Seconds(), time.Since(began).Seconds(),
	}, nil
}

// writeBacklog creates killedTopic, and fills it through a default producer.
func writeBacklog(ctx context.Context, addr string, records int) error {
	if err := createTopic(ctx, addr, killedTopic, ordinaryPartitions); err != nil {
		return err
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer producer.Close()
	payloads := loadgen.TextPayloads(ordinarySize)
	outcome := kgo.AbortingFirstErrPromise(producer)
	for i := range records {
		record := &kgo.Record{Topic: killedTopic, Key: fmt.Append(nil, i), Value: payloads[i%len(payloads)]}
		producer.Produce(ctx, record, outcome.Promise())
	}
	return outcome.Err()
}

// readBacklog reads all of killedTopic through a new default consumer without a group.
func readBacklog(ctx context.Context, addr string) error {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics(killedTopic))
	if err != nil {
		return err
	}
	defer consumer.Close()
	for left := backlogRecords; left > 0; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consume the last %d records: %w", left, err)
		}
		left -= fetches.NumRecords()
	}
	return nil
}

func (r *releaseTable) failoverCase() releaseCase {
	return releaseCase{
		name: "failover", label: "Three nodes, `kill -9` of one", run: r.runFailover,
		measures: []measure{{"Until every partition takes writes, s", true}},
	}
}

func (r *releaseTable) runFailover(ctx context.Context, s subject) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	store := mems3.Start(s.store)
	defer store.Close()
	cluster, err := r.newCluster(s.binary, s.wal, store)
	if err != nil {
		return nil, err
	}
	defer testcluster.Kill(cluster)
	if err := cluster.StartAll(ctx); err != nil {
		return nil, err
	}
	if err := writeBacklog(ctx, cluster.Bootstrap()[0], failoverRecords); err != nil {
		return nil, err
	}
	// By default, franz-go asks for new leaders only every 5 s, which would hide any change in the broker's own time.
	const retryInterval = 50 * time.Millisecond
	producer, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap()...), kgo.MetadataMinAge(retryInterval),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryInterval }), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return nil, err
	}
	defer producer.Close()
	if err := writeToEachPartition(ctx, producer); err != nil {
		return nil, err
	}
	victim, err := chooseVictim(ctx, cluster, producer)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := cluster.Kill(victim); err != nil {
		return nil, err
	}
	err = writeToEachPartition(ctx, producer)
	return []float64{time.Since(began).Seconds()}, err
}

func writeToEachPartition(ctx context.Context, producer *kgo.Client) error {
	var records []*kgo.Record
	for partition := range int32(ordinaryPartitions) {
		records = append(records, &kgo.Record{Topic: killedTopic, Partition: partition})
	}
	return producer.ProduceSync(ctx, records...).FirstErr()
}

// chooseVictim returns a node that leads a partition, but not the controllers. An election takes a random time, which
// is longer than the differences that the comparison looks for.
func chooseVictim(ctx context.Context, cluster *localcluster.Cluster, client *kgo.Client) (int, error) {
	topics, err := kadm.NewClient(client).ListTopics(ctx, killedTopic)
	if err != nil {
		return 0, err
	}
	partitions := topics[killedTopic].Partitions.Sorted()
	for _, node := range cluster.Nodes() {
		leadsControllers, err := rig.Metric(node.HTTP, "weir_controller_leads")
		if err != nil {
			return 0, err
		}
		isLed := func(p kadm.PartitionDetail) bool { return int(p.Leader) == node.ID }
		if leadsControllers == 0 && slices.ContainsFunc(partitions, isLed) {
			return node.ID, nil
		}
	}
	return 0, errors.New("the controller leader leads every partition")
}
