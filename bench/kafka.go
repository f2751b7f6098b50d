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
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/harness/loadgen"
	"github.com/weirmq/weir/internal/harness/omb"
)

func oneInFlight() omb.TunedLoad {
	return omb.TunedLoad{Name: "1 KiB, one in flight", Size: 1024, Partitions: 1, Producers: 1, InFlight: 1}
}

func largeBatched() omb.TunedLoad {
	return omb.TunedLoad{Name: "4 KiB batched, 128 partitions", Size: 4096, Partitions: 128, Producers: 1}
}

// kafkaLoads returns the loads on one node. They exclude omb.Synchronous, which make compare measures there, so that no
// load has two published figures.
func kafkaLoads() []omb.TunedLoad {
	return []omb.TunedLoad{
		oneInFlight(),
		{Name: "100 B batched, 16 partitions", Size: 100, Partitions: 16, Producers: 1},
		largeBatched(),
		{Name: "1 KiB batched, 1,000 partitions", Size: 1024, Partitions: 1000, Producers: 1},
	}
}

// selectLoads returns the loads of a profile that o selects. Without Kafka's jars there are none.
func selectLoads(o options, profile string, loads []omb.TunedLoad) []omb.TunedLoad {
	return slices.DeleteFunc(loads, func(l omb.TunedLoad) bool {
		name := profile + ", " + l.Name
		return o.kafkaJars == "" || !strings.Contains(name, o.only) || o.skip != "" && strings.Contains(name, o.skip)
	})
}

// contender is a server with the settings of its topics.
type contender struct {
	name, topicConfig string
	server            *server
}

// figures are the outcome of one run.
type figures struct{ recordsPerSecond, cpuMicrosPerRecord, p99Millis float64 }

// comparison measures weir, Kafka and optionally Kafka with fsync, in that order.
type comparison struct {
	contenders []contender
	rounds     int
	window     time.Duration
	dir        string // on the servers' disk
	warm       bool   // the warm-up has run every load, so no round is discarded
}

// runKafkaProfile runs and prints the loads that o selects on weir, and on Kafka without and with fsync.
func runKafkaProfile(o options, dir string) error {
	loads := selectLoads(o, "kafka", kafkaLoads())
	if o.kafkaJars == "" && strings.HasPrefix(o.only, "kafka") {
		return errors.New("--only kafka needs --kafka-jars; make bench sets it")
	}
	if len(loads) == 0 {
		return nil
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	weir, err := startWeirBesideKafka(o, dir)
	if err != nil {
		return err
	}
	defer weir.Kill()
	kafka, err := startKafka(ctx, o.kafkaJars, filepath.Join(dir, "kafka"))
	if err != nil {
		return err
	}
	defer kafka.Kill()
	c := comparison{
		contenders: []contender{{"weir", "", weir}, {"Kafka", "", kafka}, {"Kafka with fsync", "flush.messages=1", kafka}},
		rounds:     o.rounds, window: cmp.Or(o.kafkaWindow, o.window), dir: dir,
	}
	fmt.Printf("\n%d processors, medians of %d runs of %s.\n", runtime.NumCPU(), c.rounds, c.window)
	if err := c.warmUp(ctx); err != nil {
		return err
	}
	if err := c.printProduce(ctx, loads); err != nil {
		return err
	}
	return c.printConsume(ctx, loads)
}

// warmUp lets the JVM compile Kafka's request path, which takes some 400,000 requests, and takes weir's WAL through its
// first lap.
func (c comparison) warmUp(ctx context.Context) error {
	weir, kafka := c.contenders[0], c.contenders[1]
	c.window *= 2
	_, weirErr := c.produce(ctx, weir, largeBatched(), 0)
	_, kafkaErr := c.produce(ctx, kafka, largeBatched(), 0)
	c.window *= 5
	_, jitErr := c.produce(ctx, kafka, omb.Synchronous(), 0)
	return errors.Join(weirErr, kafkaErr, jitErr)
}

// printProduce prints a row for each load as soon as it is measured.
func (c comparison) printProduce(ctx context.Context, loads []omb.TunedLoad) error {
	columns := []string{"Produce", "weir, records/s", "weir, MB/s", "Disk, synced", "Share of the disk"}
	for _, other := range c.contenders[1:] {
		columns = append(columns, "vs "+other.name)
	}
	columns = append(columns, "weir CPU per record", "CPU vs Kafka", "p99 at half load, weir / Kafka")
	fmt.Print("\n", loadgen.Header(columns...))
	for _, load := range loads {
		row, err := c.produceRow(ctx, load)
		if err != nil {
			return fmt.Errorf("%s: %w", load.Name, err)
		}
		fmt.Println(row)
	}
	return nil
}

// produceRow measures a load unthrottled, then at half the rate of the slower of weir and Kafka, and then the disk.
func (c comparison) produceRow(ctx context.Context, load omb.TunedLoad) (string, error) {
	peak, err := c.medians(c.contenders, func(on contender) (figures, error) { return c.produce(ctx, on, load, 0) })
	if err != nil {
		return "", err
	}
	weir, kafka := peak[0], peak[1]
	rate := int(min(weir.recordsPerSecond, kafka.recordsPerSecond)/2) + 1
	half, err := c.medians(c.contenders[:2], func(on contender) (figures, error) { return c.produce(ctx, on, load, rate) })
	if err != nil {
		return "", fmt.Errorf("at %d records/s: %w", rate, err)
	}
	c.awaitIdle()
	bandwidth, err := syncedBandwidth(c.dir, c.window/2)
	if err != nil {
		return "", err
	}
	bytes := weir.recordsPerSecond * float64(load.Size)
	row := fmt.Sprintf("| %s | %.0f | %.0f | %s", load.Name, weir.recordsPerSecond, bytes/1e6, diskShare(bytes, bandwidth))
	for _, other := range peak[1:] {
		row += fmt.Sprintf(" | %.2f x", weir.recordsPerSecond/other.recordsPerSecond)
	}
	return row + fmt.Sprintf(" | %.2f µs | %.2f x | %.1f / %.1f ms |", weir.cpuMicrosPerRecord,
		weir.cpuMicrosPerRecord/kafka.cpuMicrosPerRecord, half[0].p99Millis, half[1].p99Millis), nil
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

func startKafka(ctx context.Context, jars, dir string) (*server, error) {
	return startKafkaCluster(ctx, jars, dir, 1)
}

// startKafkaCluster returns a cluster that is ready to create topics. It frees the space of deleted topics promptly.
func startKafkaCluster(ctx context.Context, jars, dir string, brokers int) (*server, error) {
	nodes := make([]*launch.Kafka, brokers)
	for i := range nodes {
		nodes[i] = &launch.Kafka{
			Jars: jars, Dir: filepath.Join(dir, strconv.Itoa(i+1)), JVMFlags: launch.KafkaJVM(),
			Settings: []string{"log.segment.delete.delay.ms=100"},
		}
		if err := os.MkdirAll(nodes[i].Dir, 0o755); err != nil {
			return nil, err
		}
	}
	if err := launch.StartKafka(nodes...); err != nil {
		return nil, err
	}
	var servers []*server
	for _, k := range nodes {
		servers = append(servers, &server{Server: launch.Server{Process: k.Process}, name: "Kafka", addr: k.Addr})
	}
	cluster := servers[0]
	cluster.peers = servers[1:]
	for i, node := range servers {
		if err := node.awaitBrokers(ctx, brokers); err != nil {
			cluster.killNodes()
			return nil, fmt.Errorf("start Kafka: %w\n%s", err, nodes[i].Output.All())
		}
	}
	return cluster, nil
}

// awaitBrokers waits until s knows of that many brokers.
func (s *server) awaitBrokers(ctx context.Context, brokers int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.addr))
	if err != nil {
		return err
	}
	defer client.Close()
	return s.Await(ctx, serverTimeout, func() bool {
		time.Sleep(100 * time.Millisecond) // leave the processors to the starting servers
		cluster, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
		return err == nil && len(cluster.Brokers) == brokers
	})
}

// medians measures the contenders in turn. A first round, which is discarded, warms up the JIT compiler and memory.
func (c comparison) medians(contenders []contender, measure func(contender) (figures, error)) ([]figures, error) {
	runs := make([][]figures, len(contenders))
	discarded := 1
	if c.warm {
		discarded = 0
	}
	for round := range discarded + c.rounds {
		for _, i := range loadgen.Order(round, len(contenders)) {
			got, err := measure(contenders[i])
			if err == nil && round >= discarded && got.recordsPerSecond == 0 {
				err = fmt.Errorf("no record was acknowledged within %s; raise --window", c.window)
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", contenders[i].name, err)
			}
			runs[i] = append(runs[i], got)
		}
	}
	var medians []figures
	for _, r := range runs {
		medians = append(medians, figures{
			loadgen.Median(r[discarded:], func(f figures) float64 { return f.recordsPerSecond }),
			loadgen.Median(r[discarded:], func(f figures) float64 { return f.cpuMicrosPerRecord }),
			loadgen.Median(r[discarded:], func(f figures) float64 { return f.p99Millis }),
		})
	}
	return medians, nil
}

// awaitIdle waits, for at most 10 s, until the servers have finished creating this run's topic and deleting the last.
func (c comparison) awaitIdle() {
	const interval, idle = 200 * time.Millisecond, 20 * time.Millisecond
	previous := make([]time.Duration, len(c.contenders))
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); time.Sleep(interval) {
		busy := false
		for i, on := range c.contenders {
			used, _ := on.server.cpu() // the run reports a dead server
			busy = busy || used-previous[i] > idle*time.Duration(len(on.server.nodes()))
			previous[i] = used
		}
		if !busy {
			return
		}
	}
}

// produce runs l at a rate in records per second, or unthrottled at 0. Each node has a replica of the topic.
func (c comparison) produce(ctx context.Context, on contender, l omb.TunedLoad, rate int) (figures, error) {
	l.Rate = loadgen.FixedRate(rate)
	target := omb.Target{Addr: on.server.addr, Replicas: len(on.server.nodes()), TopicConfig: on.topicConfig}
	plan, driver, err := l.On(target, c.window)
	if err != nil {
		return figures{}, err
	}
	plan.OnLoad = func() func() {
		c.awaitIdle()
		return func() {}
	}
	var cpu time.Duration
	var cpuErr error
	plan.OnWindow = func() func() {
		before, beforeErr := on.server.cpu()
		return func() {
			after, afterErr := on.server.cpu()
			cpu, cpuErr = after-before, errors.Join(beforeErr, afterErr)
		}
	}
	res, err := loadgen.Run(ctx, plan, driver)
	if err := errors.Join(err, cpuErr, ctx.Err(), checkComplete(res)); err != nil {
		return figures{}, err
	}
	return figures{res.PublishRate, float64(cpu.Microseconds()) / (res.PublishRate * res.Seconds), res.Publish.P99}, nil
}
