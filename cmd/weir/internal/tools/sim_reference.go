package tools

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/reference"
	"github.com/weirmq/weir/cmd/weir/internal/reference/page"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/controller/elastic/scale"
)

// referenceMemoryLimit keeps garbage from doubling the size of a run, whose object store is in memory.
const referenceMemoryLimit = 4608 << 20

type referenceFlags struct {
	set                  *pflag.FlagSet
	given                reference.Options // the fields that have a flag
	workload, from, to   string
	profile, prices, out string
	schedule             server.ScheduleSettings
	wal, machine         string
	keyed                bool
	short, json, log     bool
}

func simReferenceCommand() *cobra.Command {
	var f referenceFlags
	cmd := &cobra.Command{
		Use:   "reference",
		Short: "Run the reference day on simulated spot instances and print its bill",
		Long: `Run a 24-hour workload (by default 128 partitions, 80 to 1,200 MiB/s) on the real brokers, controllers,
balancer and autoscaler in the simulator, at reduced byte scale. Each node has a bandwidth limit, and 20 spot
instances are reclaimed, half of them without notice. The bill is metered from the run and printed beside Kafka's.

The command fails if a record is lost, duplicated or undelivered, or if the history is not linearizable. It also
fails on service: producers have a limited buffer and Java's timeouts, and the --max flags bound expired records,
producer waits and lag. The same seed and flags always give the same result. The whole day takes an hour or more, and
5 GiB of memory. With zone routing it needs twice that memory; raise GOMEMLIMIT to match.`,
		Example: `  weir sim reference --short
  weir sim reference --short --zones 3 --zone-affinity
  weir sim reference --short --zones 3 --keyed --zone-routing --wal object --controller-capacity 0.8 --prices usd
  weir sim reference --short --zones 3 --keyed --zone-routing --producer-buffer 32MiB --producer-linger 5ms
  weir sim reference --seed 7 --cloud slow --out day
  weir sim reference --workload step --from 08:55 --to 09:10 --scale-schedule 09:00-09:30=15`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return said(f.run(cmd.OutOrStdout(), cmd.ErrOrStderr())) },
	}
	f.register(cmd.Flags())
	return cmd
}

func (f *referenceFlags) register(flags *pflag.FlagSet) {
	f.set = flags
	day, o := reference.Day(), &f.given
	flags.Uint64Var(&o.Seed, "seed", day.Seed, "simulation seed")
	flags.StringVar(&f.workload, "workload", "", "workload FILE, or "+reference.WorkloadNames+
		" (default: the first, or the second with several zones)")
	flags.BoolVar(&f.keyed, "keyed", false, keyedUsage)
	flags.IntVar(&o.Zones, "zones", day.Zones, "zones over which nodes and clients are spread, up to 3")
	flags.BoolVar(&o.Affinity, "zone-affinity", false, zoneAffinityUsage)
	flags.BoolVar(&o.Routing, "zone-routing", false, zoneRoutingUsage)
	flags.StringVar(&f.wal, "wal", server.WALOnVolume, "WAL storage: volume or object")
	flags.Float64Var(&o.WALBudget, "wal-budget", 0, "with --wal object: the PUTs a second that each broker may make, for "+
		"its WAL and again for its relay objects (default: 10, which objects of 4MiB exceed)")
	flags.DurationVar(&o.Linger, "producer-linger", 0, "linger.ms of the producers, with several zones or --wal object "+
		"(default: 30ms for each of --zone-routing and --wal object, and more with a low --wal-budget)")
	flags.Var((*cli.ByteSize)(&o.Buffer), "producer-buffer", "buffer.memory of the producers, with several zones or "+
		"--wal object (default: 128MiB; Java's is 32MiB)")
	flags.DurationVar(&o.StoreLatency, "store-latency", day.StoreLatency, "usual time of a small object store request")
	flags.StringVar(&o.Store, "store", day.Store, "object store: realistic, with slow requests and 80 MB/s for each, "+
		"or plain, with neither")
	flags.BoolVar(&f.short, "short", false, "run 70 minutes with 6 spot losses, in a minute or two: one lower peak, or "+
		"the steepest rise of --workload")
	flags.StringVar(&f.from, "from", "00:00", "time of day, in UTC, at which the run begins")
	flags.StringVar(&f.to, "to", "24:00", "time of day, in UTC, at which the run ends")
	flags.IntVar(&o.SpotLosses, "spot-losses", 0, "instances to reclaim (default: 20 a day, or 6 with --short)")
	flags.StringVar(&f.profile, "cloud", "quick", "profile of --boot, --attach and --detach: quick (90s, 5s, 10s) or "+
		"slow (3m, 15s, 1m)")
	flags.DurationVar(&o.Cloud.Boot, "boot", 0, "boot time of an instance, plus up to 20s (default: of --cloud)")
	flags.DurationVar(&o.Cloud.Attach, "attach", 0, "longest time to create or attach a volume (default: of --cloud)")
	flags.DurationVar(&o.Cloud.Detach, "detach", 0, "longest time to detach a volume (default: of --cloud)")
	flags.BoolVar(&o.SingleThreaded, "single-threaded", false, "each producer sends from one thread, so that a record "+
		"gets its timestamp only when the one before it has entered the buffer")
	flags.DurationVar(&o.Bounds.LagP99, "max-lag-p99", day.Bounds.LagP99, "fail if over 1% of the records have more lag")
	flags.DurationVar(&o.Bounds.Lag, "max-lag", day.Bounds.Lag, "fail if any record has more lag")
	flags.DurationVar(&o.Bounds.Wait, "max-wait", day.Bounds.Wait, "fail if a producer waits longer for any record")
	flags.Int64Var(&o.Bounds.Expired, "max-expired", day.Bounds.Expired, "fail if more simulated records expire")
	flags.Var(&o.Headroom, "scale-headroom", server.HeadroomUsage)
	f.schedule.Flags(flags)
	flags.Float64Var(&o.ControllerCapacity, "controller-capacity", day.ControllerCapacity,
		"run full-size controllers that are brokers too, planned with this share of their bandwidth, from 0.1 to 1 "+
			"(default: small controller-only nodes)")
	flags.Int64Var(&o.ByteScale, "byte-scale", 0, fmt.Sprintf("real bytes per simulated byte; halving it doubles the "+
		"records (default: %d, or %d for a part of the day, or less to suit buffers and objects)",
		day.ByteScale, reference.Short().ByteScale))
	flags.StringVar(&f.prices, "prices", "", "price table FILE, or cny (the default) or usd; also gives the machines")
	flags.StringVar(&f.machine, "machine", "", "NAME of the brokers' machine in the price table (default: the cheapest)")
	flags.StringVar(&f.out, "out", "", "write index.html, chart.svg and result.json to this DIRECTORY, replacing them")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
	flags.BoolVar(&f.log, "log", false, "print the nodes' logs to stderr, with virtual timestamps")
}

// period returns the default options for the workload and the part of its day that the flags select.
func (f *referenceFlags) period() (o reference.Options, err error) {
	o = reference.Day()
	if f.set.Changed("workload") {
		if o.Workload, err = reference.LoadWorkload(f.workload); err != nil {
			return o, fmt.Errorf("--workload: %w", err)
		}
	}
	part := f.set.Changed("from") || f.set.Changed("to")
	switch {
	case f.short && part:
		return o, errors.New("--short chooses its own period; leave out either it or --from and --to")
	case f.short && f.set.Changed("workload"):
		return reference.ShortOf(o.Workload), nil
	case f.short:
		return reference.Short(), nil
	}
	from, err := scale.ParseTimeOfDay(f.from)
	if err != nil {
		return o, fmt.Errorf("--from: %w", err)
	}
	to, err := scale.ParseTimeOfDay(f.to)
	if err != nil {
		return o, fmt.Errorf("--to: %w", err)
	}
	o.SetPeriod(time.Duration(from)*time.Minute, time.Duration(to)*time.Minute)
	return o, nil
}

// givenOr returns the value of a flag if it was set, and otherwise a default that depends on other flags.
func givenOr[T any](flags *pflag.FlagSet, name string, value, fallback T) T {
	if flags.Changed(name) {
		return value
	}
	return fallback
}

// applyLayout completes the options that depend on --wal, --zones and --keyed.
func (f *referenceFlags) applyLayout(o *reference.Options) (err error) {
	if o.Zones > 1 && !f.set.Changed("workload") {
		rates := o.Workload.Rates // which --short has changed
		o.Workload, err = reference.LoadWorkload(reference.ZonedWorkload)
		if err != nil {
			return err
		}
		o.Workload.Rates = rates
	}
	o.Workload.Keyed = o.Workload.Keyed || f.keyed
	o.ObjectWAL = f.wal == server.WALOfObjects
	o.Linger = givenOr(f.set, "producer-linger", o.Linger, o.DefaultLinger())
	if f.set.Changed("producer-buffer") && o.Buffer == 0 {
		return errors.New("--producer-buffer 0: give a size such as 32MiB")
	}
	return checkWALKind(f.wal)
}

func (f *referenceFlags) options(stderr io.Writer) (reference.Options, error) {
	base, err := f.period()
	if err != nil {
		return base, err
	}
	cloud, err := reference.CloudProfile(f.profile)
	if err != nil {
		return base, err
	}
	o := f.given
	o.Workload, o.From, o.To, o.ByteScale = base.Workload, base.From, base.To, cmp.Or(o.ByteScale, base.ByteScale)
	if err := f.applyLayout(&o); err != nil {
		return o, err
	}
	if f.given.ByteScale == 0 {
		o.FitByteScale()
	}
	o.SpotLosses = givenOr(f.set, "spot-losses", o.SpotLosses, base.SpotLosses)
	o.Cloud = reference.Cloud{
		Boot:   givenOr(f.set, "boot", o.Cloud.Boot, cloud.Boot),
		Attach: givenOr(f.set, "attach", o.Cloud.Attach, cloud.Attach),
		Detach: givenOr(f.set, "detach", o.Cloud.Detach, cloud.Detach),
	}
	if o.Schedule, err = f.schedule.Parse(reference.FleetMax); err != nil {
		return o, err
	}
	for _, warning := range o.Workload.Warnings {
		_, _ = fmt.Fprintln(stderr, "warning:", warning)
	}
	if f.log {
		o.Log = stderr
	}
	began, last, every := time.Now(), int(o.To/time.Minute), 30
	if o.To-o.From < 6*time.Hour {
		every = 10
	}
	o.Progress = func(s reference.Sample) {
		if s.Minute%every == 0 {
			_, _ = fmt.Fprintf(stderr, "%s  %4.0f MiB/s  %2d brokers  (%v elapsed)\n", reference.Clock(s.Minute),
				s.Produced/(1<<20), s.Brokers, time.Since(began).Round(time.Second))
		}
		if s.Minute == last {
			_, _ = fmt.Fprintln(stderr, "reading every record back and checking the history")
		}
	}
	o.Prices = costfile.CNYPrices() // those of the published day
	if f.prices != "" {
		o.Prices, err = costfile.LoadPrices(f.prices)
	}
	if err == nil {
		o.Prices, err = costfile.OnMachine(o.Prices, f.machine)
	}
	if err != nil {
		return o, err
	}
	if f.machine == "" {
		o.ChooseMachine()
	}
	return o, o.Validate()
}

// run reports whether the run passed.
func (f *referenceFlags) run(stdout, stderr io.Writer) (bool, error) {
	o, err := f.options(stderr)
	if err != nil {
		return false, err
	}
	if err := prepareDirectory(f.out); err != nil {
		return false, fmt.Errorf("--out: %w", err)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		limit := referenceMemoryLimit * max(1, reference.Day().ByteScale/o.ByteScale)
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	}
	report, err := reference.Run(o)
	if err != nil {
		return false, err
	}
	result, err := json.Marshal(report)
	if err != nil {
		return false, err
	}
	result = append(result, '\n')
	if f.json {
		_, err = stdout.Write(result)
	} else {
		_, err = io.WriteString(stdout, report.String())
	}
	if f.out != "" {
		err = errors.Join(err, writeReferenceFiles(f.out, report, result))
	}
	return report.OK, err
}

// prepareDirectory creates dir, unless that is empty, and proves it writable before a long run.
func prepareDirectory(dir string) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	probe, err := os.CreateTemp(dir, ".probe")
	if err != nil {
		return err
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

func writeReferenceFiles(dir string, report *reference.Report, result []byte) error {
	html, err := page.HTML(report)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "index.html"), []byte(html), 0o644),
		os.WriteFile(filepath.Join(dir, "chart.svg"), []byte(page.Chart(report)), 0o644),
		os.WriteFile(filepath.Join(dir, "result.json"), result, 0o644),
	)
}
