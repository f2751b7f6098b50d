package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/bench/benchtable"
	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/omb"
	"github.com/weirmq/weir/internal/harness/launch"
)

func oneInFlight() omb.TunedLoad {
	return omb.TunedLoad{Name: "1 KiB, one in flight", Size: 1024, Partitions: 1, Producers: 1, InFlight: 1}
}

func smallBatched() omb.TunedLoad {
	return omb.TunedLoad{Name: "100 B batched, 16 partitions", Size: 100, Partitions: 16, Producers: 1}
}

func largeBatched() omb.TunedLoad {
	return omb.TunedLoad{Name: "4 KiB batched, 128 partitions", Size: 4096, Partitions: 128, Producers: 1}
}

// kafkaLoads returns the loads on one node. They exclude omb.Synchronous, which make figures-kafka measures there, so
// that no load has two published figures.
func kafkaLoads() []omb.TunedLoad {
	return []omb.TunedLoad{
		oneInFlight(),
		smallBatched(),
		largeBatched(),
		{Name: "1 KiB batched, 1,000 partitions", Size: 1024, Partitions: 1000, Producers: 1},
	}
}

// hasStoreElsewhere reports whether a load on one node is also measured with weir's store on another file system.
func hasStoreElsewhere(l omb.TunedLoad) bool {
	return l.Name == smallBatched().Name || l.Name == largeBatched().Name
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

// comparison measures its contenders in turn.
type comparison struct {
	title      string // with which the name of each case begins
	part       *benchtable.Part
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
		title: "Kafka", part: o.part, rounds: o.rounds, window: cmp.Or(o.kafkaWindow, o.window), dir: dir,
		contenders: []contender{
			{"weir", "", weir}, {"Kafka, no fsync", "", kafka}, {"Kafka with fsync", "flush.messages=1", kafka},
		},
	}
	method := "These are the rows of producing on one node. A run of consuming reads 1 GiB."
	if slices.ContainsFunc(loads, hasStoreElsewhere) {
		store, err := makeDirElsewhere(o.storeDir, dir)
		if err != nil {
			return fmt.Errorf("--store-dir: %w", err)
		}
		defer os.RemoveAll(store) //nolint:errcheck // it only frees space
		url := "file://" + filepath.Join(store, "store")
		second, err := startWeirBesideKafka(o, filepath.Join(dir, "elsewhere"), "--objstore-config", url)
		if err != nil {
			return err
		}
		defer second.Kill()
		c.contenders = append(c.contenders, contender{"weir, store elsewhere", "", second})
		method += fmt.Sprintf(" The store elsewhere is in `%s`. weir writes each record twice, so on one disk it can "+
			"sustain half the bandwidth; a short run reaches more while uploads lag.", o.storeDir)
	}
	if err := c.warmUp(ctx); err != nil {
		return err
	}
	if err := c.reportProduce(ctx, loads, method); err != nil {
		return err
	}
	return c.reportConsume(ctx, loads)
}

// makeDirElsewhere creates a directory in parent, which must not be on the file system of walDir.
func makeDirElsewhere(parent, walDir string) (string, error) {
	parent, err := filepath.Abs(parent)
	if err != nil {
		return "", err
	}
	var store, wal syscall.Stat_t
	if err := errors.Join(syscall.Stat(parent, &store), syscall.Stat(walDir, &wal)); err != nil {
		return "", fmt.Errorf("%s: %w", parent, err)
	}
	if store.Dev == wal.Dev {
		return "", fmt.Errorf("%s is on the WAL's file system; name a directory on another disk or in memory", parent)
	}
	return os.MkdirTemp(parent, "weir-bench-")
}

// warmUp lets the JVM compile Kafka's request path, which takes some 400,000 requests, and takes weir's WAL through its
// first lap.
func (c comparison) warmUp(ctx context.Context) error {
	c.window *= 2
	for i, on := range c.contenders {
		if i == fsyncIndex { // the same server as the one before
			continue
		}
		if _, err := c.produce(ctx, on, largeBatched(), 0); err != nil {
			return fmt.Errorf("warm up %s: %w", on.name, err)
		}
	}
	c.window *= 5
	_, err := c.produce(ctx, c.contenders[kafkaIndex], omb.Synchronous(), 0)
	return err
}

func startWeirBesideKafka(o options, dir string, flags ...string) (*server, error) {
	binary, err := build(dir, "./cmd/weir")
	if err != nil {
		return nil, err
	}
	addr, err := launch.FreeAddr()
	if err != nil {
		return nil, err
	}
	return start("weir", launch.WeirReady, slices.Concat([]string{
		binary, "server", "--listen", addr, "--http", "", "--data", filepath.Join(dir, "beside-kafka"), "--memory", "1GiB",
	}, flags, strings.Fields(o.weir))...)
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
