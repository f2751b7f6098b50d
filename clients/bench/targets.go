package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/weirmq/weir/clients/internal/stock"
	"github.com/weirmq/weir/internal/harness/loadgen"
	"github.com/weirmq/weir/internal/harness/mems3"
	"github.com/weirmq/weir/internal/harness/omb"
	"github.com/weirmq/weir/internal/harness/rig"
)

// targetsTable is the command targets. It prints the figures of its loads, and then the main figure of each case.
type targetsTable struct {
	*bench
	names   string
	targets []target
	store   mems3.Latency // that is being measured
}

// target is one row of the second table. Each has servers of its own.
type target struct {
	name, label string
	measure     func(ctx context.Context, label string) (outcome, error)
}

// outcome is the main figure of a case, as the second table prints it.
type outcome string

func (t *targetsTable) declare(b *bench, flags *flag.FlagSet) {
	t.bench = b
	b.stores = "30ms"
	b.window = 8 * time.Second
	flags.StringVar(&t.names, "rows", "", "the rows to measure, separated by commas; all by default: "+
		"keyed-2k,keyed-50k,sparse,sync,sync-no-budget,java,java-no-budget,full-1,full-8,"+
		"restart-idle,restart-pending,idle-groups,"+
		"zonal-sparse,zonal-dead,zonal-keyed,zonal-keyed-25,zonal-steady,zonal-steady-25,zonal-sync,zonal-sync-no-budget")
}

func (t *targetsTable) check() (err error) {
	noBudget := []string{"--wal-budget", "none"}
	t.targets, err = choose("-rows", t.names, append([]target{
		{"keyed-2k", "Default librdkafka, 64 partitions, keyed 100 B, 2,000 a second", t.keyed(2000)},
		{"keyed-50k", "Default librdkafka, 64 partitions, keyed 100 B, 50,000 a second", t.keyed(50_000)},
		{"sparse", "3 random messages a second", t.sparse},
		{"sync", omb.Synchronous().Name, t.synchronous()},
		{"sync-no-budget", omb.Synchronous().Name + ", no budget", t.synchronous(noBudget...)},
		{"java", "Default Java producer, one partition, 1 KiB", t.java()},
		{"java-no-budget", "Default Java producer, one partition, 1 KiB, no budget", t.java(noBudget...)},
		{"full-1", "One producer of 4 KiB at full speed", t.fullSpeed(1)},
		{"full-8", "Eight producers of 4 KiB at full speed", t.fullSpeed(8)},
		{"restart-idle", "Restart with idle partitions and nothing pending", t.restartIdle},
		{"restart-pending", "Restart with 150 MB pending", t.restartPending},
		{"idle-groups", "25 idle groups on three nodes", t.idleGroups},
	}, t.zonalTargets()...), func(row target) string { return row.name })
	return err
}

func (t *targetsTable) measure(ctx context.Context, store mems3.Latency) {
	t.store = store
	fmt.Printf("The object WAL on the %s store: windows of %s, %d processors.\n\n", store.Name, t.window, runtime.NumCPU())
	fmt.Print(loadgen.Header(slices.Concat([]string{"Load"}, rig.Columns())...))
	summary := loadgen.Header("Case", "Measured")
	for _, row := range t.targets {
		got, err := row.measure(ctx, row.label)
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			got = outcome(t.failed(row.label, err))
		}
		summary += loadgen.Row(row.label, string(got))
	}
	fmt.Print("\n", summary)
}

// load returns the plan and the driver for a server that has just started.
type load func(*rig.Server) (loadgen.Plan, loadgen.Driver, error)

// measureLoad runs a load on a new server, and prints its row of the first table.
func (t *targetsTable) measureLoad(
	ctx context.Context, label string, prepare load, flags ...string,
) (rig.Measurement, error) {
	return t.measureOn(ctx, t.spec(t.store, flags...), label, prepare)
}

func (t *targetsTable) measureOn(ctx context.Context, spec rig.Spec, label string, prepare load) (rig.Measurement, error) {
	server, err := rig.Start(spec)
	if err != nil {
		return rig.Measurement{}, err
	}
	defer server.Close()
	plan, driver, err := prepare(server)
	if err != nil {
		return rig.Measurement{}, err
	}
	plan.Drain = t.drain
	m, err := server.Measure(ctx, plan, driver)
	if err != nil {
		return m, err
	}
	fmt.Print(loadgen.Row(append([]string{label}, m.Cells(len(plan.Payloads[0]))...)...))
	return m, m.Err()
}

func (t *targetsTable) stockLoad(client stock.KafkaClient, topic stock.Topic, rate int) load {
	return func(s *rig.Server) (loadgen.Plan, loadgen.Driver, error) {
		topic.Addr = s.Kafka
		return loadgen.Plan{
			Rate: loadgen.FixedRate(rate), Payloads: loadgen.TextPayloads(topic.Size),
			Warmup: loadgen.RampUp(t.window), Duration: t.window,
		}, stock.Kafka(client, topic), nil
	}
}

func tuned(l omb.TunedLoad, window time.Duration) load {
	return func(s *rig.Server) (loadgen.Plan, loadgen.Driver, error) {
		return l.On(omb.Target{Addr: s.Kafka}, window)
	}
}

func (t *targetsTable) keyed(rate int) func(context.Context, string) (outcome, error) {
	return func(ctx context.Context, label string) (outcome, error) {
		topic := stock.Topic{Partitions: 64, Keyed: true, Size: 100}
		m, err := t.measureLoad(ctx, label, t.stockLoad(stock.Librdkafka, topic, rate))
		return p99Of(m), err
	}
}

// p99Of gives the p99 of a load's sends, and says if a longer window would have raised it.
func p99Of(m rig.Measurement) outcome {
	text := fmt.Sprintf("p99 %s ms", loadgen.Number(m.Publish.P99))
	if m.BackedUp {
		text += " and rising: it backed up"
	}
	return outcome(text)
}

// sparse has a client without a linger, and three windows, because one has too few messages for a median.
func (t *targetsTable) sparse(ctx context.Context, label string) (outcome, error) {
	l := omb.TunedLoad{Size: 100, Partitions: 1, Producers: 1, Rate: loadgen.FixedRate(3)}
	l.Rate.Random = true
	m, err := t.measureLoad(ctx, label, tuned(l, 3*t.window))
	text := fmt.Sprintf("median %s ms, of %d messages", loadgen.Number(m.Publish.P50), m.Publish.Count)
	return outcome(text), err
}

func (t *targetsTable) synchronous(flags ...string) func(context.Context, string) (outcome, error) {
	return func(ctx context.Context, label string) (outcome, error) {
		m, err := t.measureLoad(ctx, label, tuned(omb.Synchronous(), t.window), flags...)
		return outcome(loadgen.Number(m.PublishRate) + " a second"), err
	}
}

func (t *targetsTable) java(flags ...string) func(context.Context, string) (outcome, error) {
	return func(ctx context.Context, label string) (outcome, error) {
		const unthrottled = 0
		topic := stock.Topic{Partitions: 1, Size: 1024}
		m, err := t.measureLoad(ctx, label, t.stockLoad(t.tools.Java, topic, unthrottled), flags...)
		megabytes := m.PublishRate * float64(topic.Size) / 1e6
		return outcome(loadgen.Number(megabytes) + " MB/s"), err
	}
}

// fullSpeedLoad returns the load with which so many producers send the most bytes.
func fullSpeedLoad(producers int) omb.TunedLoad {
	return omb.TunedLoad{Size: 4096, Partitions: 16, Producers: producers}
}

// fullSpeed measures both WALs on the same kind of store. Each first takes as many bytes as the volume holds, so that
// the volume is past its first lap and neither WAL can hide uploads that do not keep up.
func (t *targetsTable) fullSpeed(producers int) func(context.Context, string) (outcome, error) {
	const walBytes, reservedPerSecond = 512 << 20, 400e6
	l := fullSpeedLoad(producers)
	lapped := func(s *rig.Server) (loadgen.Plan, loadgen.Driver, error) {
		plan, driver, err := tuned(l, t.window)(s)
		plan.IsWarm = func() bool {
			written, _ := s.Metric("weir_wal_bytes_total") // the run reports a server that does not respond
			return written >= walBytes
		}
		return plan, driver, err
	}
	return func(ctx context.Context, label string) (outcome, error) {
		if err := mems3.Reserve(walBytes + int64(reservedPerSecond*t.window.Seconds())); err != nil {
			return "", err
		}
		object, objectErr := t.measureLoad(ctx, label+", object WAL", lapped)
		volume, volumeErr := t.measureLoad(ctx, label+", volume WAL", lapped,
			"--wal", "volume", "--wal-size", fmt.Sprint(walBytes>>20, "MiB"))
		if err := errors.Join(objectErr, volumeErr); err != nil {
			return "", err
		}
		if volume.PublishRate == 0 {
			return "", errors.New("the volume WAL acknowledged nothing in the window; raise -window")
		}
		ratio := object.PublishRate / volume.PublishRate
		text := fmt.Sprintf("%.2f ×: %.0f and %.0f MB/s", ratio,
			object.PublishRate*float64(l.Size)/1e6, volume.PublishRate*float64(l.Size)/1e6)
		return outcome(text), nil
	}
}
