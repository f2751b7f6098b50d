//go:build integration && kafka

package conformance

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
)

var (
	warmUp = flag.Duration("warm-up", 30*time.Second, "how long BenchmarkTransactions runs before it measures")
	window = flag.Duration("window", 15*time.Second, "how long BenchmarkTransactions measures")
)

const (
	benchProducers  = 64
	benchPartitions = 16
)

// BenchmarkTransactions commits transactions of two 100-byte records in two partitions, on one server at a time. Kafka
// runs with the JVM's default compilers and collector. It does not sync its log by default, whereas weir always does.
//
// It needs Java 25. Run `make bin/kafka/pom.xml`, and then in this directory:
//
//	go test -tags integration,kafka -timeout 15m -run '^$' -bench Transactions -benchtime 1x -warm-up 60s
func BenchmarkTransactions(b *testing.B) {
	b.Run("weir", func(b *testing.B) {
		server, addr := startWeir(b, "--memory", "1GiB", "--wal-size", "1GiB")
		measureTransactions(b, server, addr)
	})
	kafka := func(settings ...string) func(*testing.B) {
		return func(b *testing.B) {
			server, addr, _ := startKafka(b, []string{"-Xms1g", "-Xmx1g"}, settings...)
			measureTransactions(b, server, addr)
		}
	}
	b.Run("kafka", kafka())
	b.Run("kafka-fsync", kafka("log.flush.interval.messages=1"))
}

func measureTransactions(b *testing.B, server *launch.Server, addr string) {
	connect(b, server, addr, "")
	createTopic(b, newClient(b, addr), "bench", benchPartitions, nil)
	var producers []*kgo.Client
	for i := range benchProducers {
		producers = append(producers, newClient(b, addr, kgo.TransactionalID(fmt.Sprint("bench-", i)),
			kgo.DefaultProduceTopic("bench"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
			kgo.ProducerBatchCompression(kgo.NoCompression())))
	}
	commitFor(b, producers, *warmUp)
	began, cpu := time.Now(), cpuTime(b, server)
	latencies := commitFor(b, producers, *window)
	elapsed, n := time.Since(began), len(latencies)
	if b.Failed() {
		return
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(n)/elapsed.Seconds(), "txn/s")
	b.ReportMetric(float64((cpuTime(b, server)-cpu).Microseconds())/float64(n), "server-cpu-µs/txn")
	b.ReportMetric(latencies[n/2].Seconds()*1000, "p50-ms")
	b.ReportMetric(latencies[n*99/100].Seconds()*1000, "p99-ms")
}

// commitFor lets each producer commit one transaction after another, and returns their sorted latencies.
func commitFor(b *testing.B, producers []*kgo.Client, d time.Duration) []time.Duration {
	ctx, cancel := context.WithTimeout(b.Context(), d+timeout)
	defer cancel()
	latencies, end := make([][]time.Duration, len(producers)), time.Now().Add(d)
	var group sync.WaitGroup
	for i, producer := range producers {
		group.Go(func() {
			for began := time.Now(); began.Before(end); began = time.Now() {
				if err := commitOne(ctx, producer, int32(i+len(latencies[i]))); err != nil {
					b.Error(err)
					return
				}
				latencies[i] = append(latencies[i], time.Since(began))
			}
		})
	}
	group.Wait()
	return slices.Sorted(slices.Values(slices.Concat(latencies...)))
}

func commitOne(ctx context.Context, producer *kgo.Client, n int32) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	value := make([]byte, 100)
	if err := producer.ProduceSync(ctx, &kgo.Record{Partition: n % benchPartitions, Value: value},
		&kgo.Record{Partition: (n + 1) % benchPartitions, Value: value}).FirstErr(); err != nil {
		return err
	}
	return producer.EndTransaction(ctx, kgo.TryCommit)
}

func cpuTime(b *testing.B, server *launch.Server) time.Duration {
	used, err := server.CPUTime()
	check(b, err)
	return used
}
