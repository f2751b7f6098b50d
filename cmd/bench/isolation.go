package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/omb"
)

const (
	isolationRecordsPerSecond = 5000
	isolationRecordBytes      = 1024
	isolationLivePartitions   = 16
	isolationReaderRate       = 40e6 // bytes per second
)

// isolationBacklog has enough partitions to fill the 50 MiB that the client asks for in a fetch.
var isolationBacklog = backlog{"isolation-backlog", omb.TunedLoad{Size: 4096, Partitions: 128}}

// isolationServer is a broker to measure. start keeps its data in dir, and returns how to stop it.
type isolationServer struct {
	name  string
	start func(ctx context.Context, o options, dir string) (addr string, stop func(), err error)
}

// runIsolationProfile measures and prints the end-to-end latency of a light load, alone and beside a backlog reader.
func runIsolationProfile(o options, dir string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	servers := []isolationServer{{"weir, delayed store", startWeirOnDelayedStore}, {"weir, file store", startWeirAlone}}
	if o.kafkaJars != "" {
		servers = append(servers, isolationServer{"Kafka", startKafkaAlone})
	}
	header := fmt.Sprintf("\nEnd-to-end p99 of %d records of 1 KiB a second, on %d processors.\n\n"+
		"| Broker | Alone | Beside a 40 MB/s backlog reader | Beside an unthrottled one | Its rate |\n%s|\n",
		isolationRecordsPerSecond, runtime.NumCPU(), strings.Repeat("| --- ", 5))
	for _, s := range servers {
		if !strings.HasPrefix("isolation, "+s.name, o.only) {
			continue
		}
		data := filepath.Join(dir, "isolation")
		row, err := s.measure(ctx, o, data)
		if err := errors.Join(err, os.RemoveAll(data)); err != nil {
			return fmt.Errorf("isolation, %s: %w", s.name, err)
		}
		fmt.Printf("%s| %s | %s |\n", header, s.name, row)
		header = ""
	}
	return nil
}

func startWeirAlone(_ context.Context, o options, dir string) (string, func(), error) {
	weir, err := startWeirBesideKafka(o, dir)
	if err != nil {
		return "", nil, err
	}
	return weir.addr, func() { weir.Kill() }, nil
}

func startWeirOnDelayedStore(ctx context.Context, o options, dir string) (string, func(), error) {
	store, err := startDelayedStore(dir)
	if err != nil {
		return "", nil, err
	}
	o.weir += " --objstore-config " + store.config
	addr, stopWeir, err := startWeirAlone(ctx, o, dir)
	if err != nil {
		store.Close()
		return "", nil, err
	}
	return addr, func() {
		stopWeir()
		store.Close()
	}, nil
}

func startKafkaAlone(ctx context.Context, o options, dir string) (string, func(), error) {
	kafka, err := startKafka(ctx, o.kafkaJars, dir)
	if err != nil {
		return "", nil, err
	}
	return kafka.addr, func() { kafka.Kill() }, nil
}

// measure returns the cells of the server's row.
func (s isolationServer) measure(ctx context.Context, o options, dir string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return "", err
	}
	addr, stop, err := s.start(ctx, o, dir)
	if err != nil {
		return "", err
	}
	defer stop()
	producer, producerErr := newBacklogProducer(addr)
	tail, tailErr := kgo.NewClient(kgo.SeedBrokers(addr), kgo.MetadataMinAge(100*time.Millisecond))
	if err := errors.Join(producerErr, tailErr); err != nil {
		return "", err
	}
	defer producer.Close()
	defer tail.Close()
	if err := isolationBacklog.write(ctx, producer); err != nil {
		return "", err
	}
	if _, err := kadm.NewClient(producer).CreateTopic(ctx, isolationLivePartitions, 1, nil, liveTopic); err != nil {
		return "", err
	}
	tail.AddConsumeTopics(liveTopic)
	live := liveLoad{producer, tail, isolationRecordsPerSecond, isolationRecordBytes, 2 * o.window}
	return compareReaders(ctx, live, addr, 2*o.rounds)
}

// compareReaders alternates windows alone and beside each reader, because the machine's speed drifts.
func compareReaders(ctx context.Context, l liveLoad, addr string, rounds int) (string, error) {
	for range rounds { // warms up, and lets the backlog's uploads and writeback end
		if _, err := l.run(ctx); err != nil {
			return "", err
		}
	}
	throttled, unthrottled := &backlogReader{addr: addr, rate: isolationReaderRate}, &backlogReader{addr: addr}
	defer throttled.close()
	defer unthrottled.close()
	nobody := func(context.Context) error { return nil }
	neighbours := []func(context.Context) error{nobody, throttled.read, unthrottled.read}
	windows := make([][]loadgen.Result, len(neighbours))
	for range rounds {
		for i, neighbour := range neighbours {
			res, err := l.runBeside(ctx, neighbour)
			if err != nil {
				return "", err
			}
			windows[i] = append(windows[i], res)
			fmt.Fprintf(os.Stderr, "%8.1f", res.EndToEnd.P99)
		}
		fmt.Fprintln(os.Stderr, " ms: p99 of each window")
	}
	if rate := throttled.achieved(); rate < 0.9*isolationReaderRate {
		return "", fmt.Errorf("the 40 MB/s backlog reader got only %.0f MB/s", rate/1e6)
	}
	alone := loadgen.Combine(windows[0]).EndToEnd.P99
	beside := func(disturbed []loadgen.Result) string {
		p99 := loadgen.Combine(disturbed).EndToEnd.P99
		return fmt.Sprintf("%.1f ms, %.2f x", p99, p99/alone)
	}
	return fmt.Sprintf("%.1f ms | %s | %s | %.0f MB/s", alone, beside(windows[1]), beside(windows[2]),
		unthrottled.achieved()/1e6), nil
}

// backlogReader reads isolationBacklog with franz-go's default fetch sizes, again and again.
type backlogReader struct {
	addr string
	rate float64 // bytes per second that its application takes; 0 = unthrottled

	client *kgo.Client // nil before each pass
	left   int         // records of the pass
	bytes  int
	took   time.Duration
}

// read goes on from its position until ctx ends.
func (r *backlogReader) read(ctx context.Context) (err error) {
	const maxPollRecords = 500 // Java's default
	began, pace := time.Now(), newPacer(r.rate)
	defer func() { r.took += time.Since(began) }()
	for ctx.Err() == nil {
		if r.client == nil {
			r.left = isolationBacklog.records()
			if r.client, err = kgo.NewClient(kgo.SeedBrokers(r.addr), kgo.ConsumeTopics(isolationBacklog.topic)); err != nil {
				return err
			}
		}
		fetches := r.client.PollRecords(ctx, maxPollRecords)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			return err
		}
		bytes := fetches.NumRecords() * isolationBacklog.load.Size
		r.bytes += bytes
		r.left -= fetches.NumRecords()
		if r.left == 0 {
			r.close()
		}
		if r.rate > 0 {
			pace.pass(bytes)
		}
	}
	return nil
}

func (r *backlogReader) achieved() float64 { return float64(r.bytes) / r.took.Seconds() }

func (r *backlogReader) close() {
	if r.client != nil {
		r.client.Close()
		r.client = nil
	}
}
