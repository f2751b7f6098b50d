package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/launch"
	"github.com/weirmq/weir/internal/omb"
)

// kafkaLoad is an unthrottled produce load. With inFlight 0 the client batches as much as it can.
type kafkaLoad struct {
	name                                  string
	size, partitions, producers, inFlight int
}

func kafkaLoads() []kafkaLoad {
	return []kafkaLoad{
		{"1 KiB, one in flight", 1024, 1, 1, 1},
		{"1 KiB, 32 producers, one in flight each", 1024, 1, 32, 1},
		{"100 B batched, 16 partitions", 100, 16, 1, 0},
		{"4 KiB batched, 128 partitions", 4096, 128, 1, 0},
		{"1 KiB batched, 1,000 partitions", 1024, 1000, 1, 0},
	}
}

// kafkaDriver takes the topic's settings. Its batch size is franz-go's default.
const kafkaDriver = `replicationFactor: 1
topicConfig: %q
producerConfig: |
  acks=all
  linger.ms=0
  compression.type=none
  batch.size=1000012
`

// contender is a server with the settings of its topics.
type contender struct {
	name, topicConfig string
	server            *server
}

// throughput is the outcome of one run.
type throughput struct{ recordsPerSecond, cpuMicrosPerRecord float64 }

// runKafkaProfile runs and prints the loads that o selects on weir, and on Kafka without and with fsync.
func runKafkaProfile(o options, dir string) error {
	loads := slices.DeleteFunc(kafkaLoads(), func(l kafkaLoad) bool { return !strings.Contains("kafka, "+l.name, o.only) })
	if o.kafkaJars == "" && strings.HasPrefix(o.only, "kafka") {
		return errors.New("--only kafka needs --kafka-jars; make bench sets it")
	}
	if len(loads) == 0 || o.kafkaJars == "" {
		return nil
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	weir, err := startWeirBesideKafka(o, dir)
	if err != nil {
		return err
	}
	defer weir.Kill()
	kafka, err := startKafka(ctx, o.kafkaJars, dir)
	if err != nil {
		return err
	}
	defer kafka.Kill()
	contenders := []contender{{"weir", "", weir}, {"Kafka", "", kafka}, {"Kafka with fsync", "flush.messages=1", kafka}}
	window := cmp.Or(o.kafkaWindow, o.window)
	fmt.Printf("\n%d processors, medians of %d runs of %s.\n\n", runtime.NumCPU(), o.rounds, window)
	fmt.Println("| Load | weir, records/s | vs Kafka, no fsync | vs `flush.messages=1` | weir CPU per record | " +
		"Kafka CPU per record | CPU vs Kafka |\n| --- | --- | --- | --- | --- | --- | --- |")
	for _, load := range loads {
		medians, err := load.compare(ctx, contenders, o.rounds, window)
		if err != nil {
			return err
		}
		fmt.Println(kafkaRow(load.name, medians[0], medians[1], medians[2]))
	}
	return nil
}

func kafkaRow(load string, weir, kafka, synced throughput) string {
	return fmt.Sprintf("| %s | %.0f | %.2f x | %.2f x | %.2f µs | %.2f µs | %.2f x |", load, weir.recordsPerSecond,
		weir.recordsPerSecond/kafka.recordsPerSecond, weir.recordsPerSecond/synced.recordsPerSecond,
		weir.cpuMicrosPerRecord, kafka.cpuMicrosPerRecord, weir.cpuMicrosPerRecord/kafka.cpuMicrosPerRecord)
}

func startWeirBesideKafka(o options, dir string) (*server, error) {
	binary, err := build(dir, "./cmd/weir")
	if err != nil {
		return nil, err
	}
	addr, err := launch.FreeAddr()
	if err != nil {
		return nil, err
	}
	return start("weir", launch.WeirReady, append([]string{
		binary, "server", "--listen", addr, "--http", "", "--data", filepath.Join(dir, "beside-kafka"), "--memory", "1GiB",
	}, strings.Fields(o.weir)...)...)
}

// startKafka returns a broker that is ready to create topics. It frees the space of deleted topics promptly.
func startKafka(ctx context.Context, jars, dir string) (*server, error) {
	k := &launch.Kafka{
		Jars: jars, Dir: dir, JVMFlags: []string{"-Xms1g", "-Xmx1g"}, Settings: []string{"log.segment.delete.delay.ms=100"},
	}
	if err := k.Start(); err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(k.Addr))
	if err == nil {
		defer client.Close()
		err = k.Await(ctx, serverTimeout, func() bool {
			cluster, err := kadm.NewClient(client).BrokerMetadata(ctx)
			return err == nil && len(cluster.Brokers) > 0
		})
	}
	if err != nil {
		k.Kill()
		return nil, fmt.Errorf("start Kafka: %w\n%s", err, k.Output.All())
	}
	return &server{Server: launch.Server{Process: k.Process}, name: "Kafka", addr: k.Addr}, nil
}

// compare returns each contender's medians. A first round, which is discarded, warms up the JIT compiler and memory.
func (l kafkaLoad) compare(ctx context.Context, contenders []contender, rounds int, window time.Duration,
) (medians []throughput, err error) {
	runs := make([][]throughput, len(contenders))
	for round := range 1 + rounds {
		for _, i := range omb.Order(round, len(contenders)) {
			got, err := l.measure(ctx, contenders[i], contenders, window)
			if err == nil && round > 0 && got.recordsPerSecond == 0 {
				err = fmt.Errorf("no record was acknowledged within %s; raise --window", window)
			}
			if err != nil {
				return nil, fmt.Errorf("%s on %s: %w", l.name, contenders[i].name, err)
			}
			runs[i] = append(runs[i], got)
		}
	}
	for _, r := range runs {
		medians = append(medians, throughput{
			omb.Median(r[1:], func(t throughput) float64 { return t.recordsPerSecond }),
			omb.Median(r[1:], func(t throughput) float64 { return t.cpuMicrosPerRecord }),
		})
	}
	return medians, nil
}

// awaitIdle waits, for at most 10 s, until the servers have finished creating this run's topic and deleting the last.
func awaitIdle(contenders []contender) {
	const interval, idle = 200 * time.Millisecond, 20 * time.Millisecond
	previous := make([]time.Duration, len(contenders))
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); time.Sleep(interval) {
		busy := false
		for i, c := range contenders {
			used, _ := c.server.cpu() // the run reports a dead server
			busy, previous[i] = busy || used-previous[i] > idle, used
		}
		if !busy {
			return
		}
	}
}

func (l kafkaLoad) measure(ctx context.Context, c contender, all []contender, window time.Duration,
) (throughput, error) {
	driver, driverErr := omb.ParseDriver(fmt.Appendf(nil, kafkaDriver, c.topicConfig))
	w := omb.Workload{Topics: 1, Partitions: l.partitions, Producers: l.producers, MessageSize: l.size, Duration: window}
	payloads, err := w.Payloads("")
	if err := errors.Join(driverErr, err); err != nil {
		return throughput{}, err
	}
	var cpu time.Duration
	var cpuErr error
	plan := omb.Plan{Workload: w, Payloads: payloads, InFlight: l.inFlight, OnLoad: func() func() {
		awaitIdle(all)
		before, beforeErr := c.server.cpu()
		return func() {
			after, afterErr := c.server.cpu()
			cpu, cpuErr = after-before, errors.Join(beforeErr, afterErr)
		}
	}}
	res, err := omb.Run(ctx, plan, omb.Cluster{Driver: driver, Connect: []kgo.Opt{kgo.SeedBrokers(c.server.addr)}})
	if err := errors.Join(err, cpuErr, ctx.Err()); err != nil {
		return throughput{}, err
	}
	if res.Errors > 0 {
		return throughput{}, fmt.Errorf("%d errors, the first: %s", res.Errors, res.FirstError)
	}
	return throughput{res.PublishRate, float64(cpu.Microseconds()) / float64(res.Acknowledged)}, nil
}
