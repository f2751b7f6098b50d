//go:build integration

package tenants

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const recordBytes = 1 << 10

func startForBenchmark(b *testing.B) *server {
	return startServer(b, "--memory", "256MiB", "--wal-size", "256MiB")
}

func (s *server) producer(user string, opts ...kgo.Opt) *kgo.Client {
	s.weir(user, "topic create load --partitions 1")
	return s.kafkaClient(user, append(opts,
		kgo.DefaultProduceTopic("load"), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

// offer sends at a rate in bytes per second until ctx ends. It drops what the client has no room for.
func offer(ctx context.Context, client *kgo.Client, rate int, acknowledged func(latency time.Duration)) {
	value, start := make([]byte, recordBytes), time.Now()
	for sent := 0; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		for due := int(time.Since(start).Seconds() * float64(rate) / recordBytes); sent < due; sent++ {
			at := time.Now()
			client.TryProduce(context.Background(), &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
				if err == nil {
					acknowledged(time.Since(at))
				}
			})
		}
	}
}

// latencies sends 500 records a second for a while.
func latencies(b *testing.B, client *kgo.Client, duration time.Duration) (all []time.Duration) {
	ctx, cancel := context.WithTimeout(b.Context(), duration)
	defer cancel()
	var mu sync.Mutex
	offer(ctx, client, 500*recordBytes, func(latency time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		all = append(all, latency)
	})
	check(b, client.Flush(b.Context()))
	mu.Lock()
	defer mu.Unlock()
	return all
}

func p99(all []time.Duration) float64 {
	slices.Sort(all)
	return all[len(all)*99/100].Seconds() * 1000
}

// BenchmarkNoisyNeighbour alternates between a tenant alone, and beside one that offers ten times its produce rate.
func BenchmarkNoisyNeighbour(b *testing.B) {
	const quota, phase = 2 << 20, 3 * time.Second
	s := startForBenchmark(b)
	s.createTenants()
	s.weir("admin", fmt.Sprint("tenant alter team-b --produce-rate ", quota))
	quiet, noisy := s.producer("team"), s.producer("team-b", kgo.MaxBufferedRecords(2000))
	latencies(b, quiet, time.Second)
	var alone, beside []time.Duration
	var admitted atomic.Int64
	for b.Loop() {
		alone = append(alone, latencies(b, quiet, phase)...)
		ctx, cancel := context.WithCancel(b.Context())
		var neighbour sync.WaitGroup
		neighbour.Go(func() { offer(ctx, noisy, 10*quota, func(time.Duration) { admitted.Add(recordBytes) }) })
		beside = append(beside, latencies(b, quiet, phase)...)
		cancel()
		neighbour.Wait()
		check(b, noisy.Flush(b.Context()))
	}
	b.ReportMetric(p99(alone), "alone-p99-ms")
	b.ReportMetric(p99(beside), "beside-p99-ms")
	b.ReportMetric(float64(admitted.Load())/(1<<20)/b.Elapsed().Seconds(), "neighbour-MiB/s")
}

// loadRecords are written and read in one round of BenchmarkTenantThroughput.
const loadRecords = 20_000

// load is one server of BenchmarkTenantThroughput with its clients.
type load struct {
	*server
	producer, consumer *kgo.Client
	took               time.Duration
}

// newLoad has requests of 16 KiB, so that the cost of a request counts.
func newLoad(s *server, user string) *load {
	const requestBytes = 16 << 10
	return &load{
		server: s, producer: s.producer(user, kgo.ProducerBatchMaxBytes(requestBytes)),
		consumer: s.kafkaClient(user, kgo.ConsumeTopics("load"), kgo.FetchMaxPartitionBytes(requestBytes)),
	}
}

func (l *load) round(b *testing.B) {
	value, start := make([]byte, recordBytes), time.Now()
	for range loadRecords {
		l.producer.Produce(b.Context(), &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				b.Error(err)
			}
		})
	}
	check(b, l.producer.Flush(b.Context()))
	for read := 0; read < loadRecords; {
		fetches := l.consumer.PollFetches(b.Context())
		check(b, fetches.Err())
		read += fetches.NumRecords()
	}
	l.took += time.Since(start)
}

func (l *load) cpuTime() time.Duration {
	used, err := l.CPUTime()
	check(l.t, err)
	return used
}

// BenchmarkTenantThroughput alternates between a super user of a server without tenants, and a tenant of another that
// has every limit. Each writes records and then reads them.
func BenchmarkTenantThroughput(b *testing.B) {
	plain, shared := startForBenchmark(b), startForBenchmark(b)
	shared.createTenants()
	shared.weir("admin", "tenant alter team --produce-rate 1TiB --fetch-rate 1TiB --request-percent 100000 "+
		"--max-partitions 100 --max-groups 100 --max-connections 100 --max-storage 1TiB")
	loads := [2]*load{newLoad(plain, "admin"), newLoad(shared, "team")}
	var before [2]time.Duration
	for i, l := range loads {
		l.round(b)
		l.took, before[i] = 0, l.cpuTime()
	}
	for round := 0; b.Loop(); round++ {
		loads[round%2].round(b)
		loads[1-round%2].round(b)
	}
	records := float64(b.N * loadRecords)
	for i, name := range []string{"plain", "tenant"} {
		b.ReportMetric(records/loads[i].took.Seconds(), name+"-records/s")
		b.ReportMetric(float64(loads[i].cpuTime()-before[i])/records/recordBytes, name+"-cpu-ns/B")
	}
}
