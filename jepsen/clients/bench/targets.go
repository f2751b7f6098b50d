package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/internal/bench/omb"
	"github.com/weirmq/weir/internal/bench/rig"
	"github.com/weirmq/weir/jepsen/clients/internal/stock"
)

// targetsTable is the command targets. It prints a table of loads, and then one of the cases that are more than a load.
type targetsTable struct {
	*bench
	names, zonal string
	port         int
	targets      []target
	store        mems3.Latency // that is being measured
}

// target is a load or a case. Each has servers of its own.
type target struct {
	name, label string
	measure     measureFunc
}

// measureFunc prints the rows of a target's loads, and returns what else it has found.
type measureFunc func(ctx context.Context, label string) (outcome, error)

// outcome is the result of a case, as the second table prints it. It is empty for a plain load.
type outcome string

func (t *targetsTable) declare(b *bench, flags *flag.FlagSet) {
	t.bench = b
	b.stores = "30ms"
	b.window = 8 * time.Second
	flags.StringVar(&t.names, "rows", "", "the rows to measure, separated by commas; all by default: "+
		"keyed-2k,keyed-50k,sparse,sync,sync-no-budget,java,java-no-budget,full-1,full-8,"+
		"restart-idle,restart-pending,idle-groups,"+
		"zonal-sparse,zonal-dead,zonal-keyed,zonal-keyed-25,zonal-steady,zonal-steady-25,zonal-sync,zonal-sync-no-budget; "+
		"only by name: small-0.1,small-1,small-1.5-budget-10,small-7,medium-25,large-40")
	flags.IntVar(&t.port, "port", 19092, "the Kafka port of the sizes' nodes, which also use some of the next 863")
	flags.StringVar(&t.zonal, "zonal", "no,yes", "whether the rows have zonal stores: no, yes or both")
}

func (t *targetsTable) check() error {
	withZonal, err := choose("-zonal", t.zonal, []bool{false, true}, yesOrNo)
	if err != nil {
		return err
	}
	var offered []target
	if slices.Contains(withZonal, false) {
		offered = t.bucketTargets()
	}
	if slices.Contains(withZonal, true) {
		offered = append(offered, t.zonalTargets()...)
	}
	if t.names != "" { // these take minutes each
		offered = append(offered, t.sizeTargets()...)
	}
	t.targets, err = choose("-rows", t.names, offered, func(row target) string { return row.name })
	return err
}

// bucketTargets are the rows of a server without zonal stores.
func (t *targetsTable) bucketTargets() []target {
	const unthrottled = 0
	noBudget := []string{"--wal-budget", "none"}
	keyed := func(rate int) load {
		return t.stockLoad(stock.Librdkafka, stock.Topic{Partitions: 64, Keyed: true, Size: 100}, rate)
	}
	sparse := tuned(sparseLoad(), 3*t.window) // one window has too few messages for a median
	sync := tuned(omb.Synchronous(), t.window)
	java := t.stockLoad(t.tools.Java, stock.Topic{Partitions: 1, Size: 1024}, unthrottled)
	return []target{
		{"keyed-2k", "Default librdkafka, 64 partitions, keyed 100 B, 2,000 a second", t.load(keyed(2000))},
		{"keyed-50k", "Default librdkafka, 64 partitions, keyed 100 B, 50,000 a second", t.load(keyed(50_000))},
		{"sparse", "3 random messages a second", t.load(sparse)},
		{"sync", omb.Synchronous().Name, t.load(sync)},
		{"sync-no-budget", omb.Synchronous().Name + ", no budget", t.load(sync, noBudget...)},
		{"java", "Default Java producer, one partition, 1 KiB", t.load(java)},
		{"java-no-budget", "Default Java producer, one partition, 1 KiB, no budget", t.load(java, noBudget...)},
		{"full-1", "One producer of 4 KiB at full speed", t.fullSpeed(1)},
		{"full-8", "Eight producers of 4 KiB at full speed", t.fullSpeed(8)},
		{"restart-idle", "Restart with idle partitions and nothing pending", t.restartIdle},
		{"restart-pending", "Restart with 150 MB pending", t.restartPending},
		{"idle-groups", "25 idle groups on three nodes", t.idleGroups},
	}
}

func (t *targetsTable) measure(ctx context.Context, store mems3.Latency) {
	t.store = store
	fmt.Printf("The object WAL on the %s store: windows of %s, %d processors.\n\n", store.Name, t.window, runtime.NumCPU())
	fmt.Print(loadgen.Header(slices.Concat([]string{"Load"}, rig.Columns())...))
	var cases string
	for _, row := range t.targets {
		got, err := row.measure(ctx, row.label)
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			got = outcome(t.failed(row.label, err))
		}
		if got != "" {
			cases += loadgen.Row(row.label, string(got))
		}
	}
	if cases != "" {
		fmt.Print("\n", loadgen.Header("Case", "Result"), cases)
	}
}

// load returns the plan and the driver for a server that has just started.
type load func(*rig.Server) (loadgen.Plan, loadgen.Driver, error)

// load measures a plain load on a server with these flags.
func (t *targetsTable) load(prepare load, flags ...string) measureFunc {
	return t.loadOn(mems3.Latency{}, prepare, flags...)
}

// loadOn is load on a server whose zonal stores have a latency. With the zero value it has none.
func (t *targetsTable) loadOn(zonal mems3.Latency, prepare load, flags ...string) measureFunc {
	return func(ctx context.Context, label string) (outcome, error) {
		spec := t.spec(t.store, flags...)
		spec.Zonal = zonal
		_, err := t.measureOn(ctx, spec, label, prepare)
		return "", err
	}
}

// measureOn runs a load on a new server, and prints its row of the first table.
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

// sparseLoad has a client without a linger.
func sparseLoad() omb.TunedLoad {
	l := omb.TunedLoad{Size: 100, Partitions: 1, Producers: 1, Rate: loadgen.FixedRate(3)}
	l.Rate.Random = true
	return l
}

// fullSpeedLoad returns the load with which so many producers send the most bytes.
func fullSpeedLoad(producers int) omb.TunedLoad {
	return omb.TunedLoad{Size: 4096, Partitions: 16, Producers: producers}
}

// fullSpeed measures both WALs on the same kind of store. Each first takes as many bytes as the volume holds, so that
// the volume is past its first lap and neither WAL can hide uploads that do not keep up.
func (t *targetsTable) fullSpeed(producers int) measureFunc {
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
		onVolume := t.spec(t.store, "--wal", "volume", "--wal-size", fmt.Sprint(walBytes>>20, "MiB"))
		object, objectErr := t.measureOn(ctx, t.spec(t.store), label+", object WAL", lapped)
		volume, volumeErr := t.measureOn(ctx, onVolume, label+", volume WAL", lapped)
		if err := errors.Join(objectErr, volumeErr); err != nil {
			return "", err
		}
		if volume.PublishRate == 0 {
			return "", errors.New("the volume WAL acknowledged nothing in the window; raise -window")
		}
		ratio := object.PublishRate / volume.PublishRate
		return outcome(fmt.Sprintf("The object WAL has %.2f× the volume WAL's rate", ratio)), nil
	}
}
