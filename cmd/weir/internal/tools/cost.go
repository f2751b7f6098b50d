package tools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

const (
	costDurationMin    = 100 * time.Millisecond
	costDurationMax    = 7 * cost.Day
	costZonesMax       = 100
	costControllersMax = 15
)

// pricingFlags are shared by `weir cost` and `weir cost estimate`.
type pricingFlags struct {
	file, machine  string
	asJSON         bool
	baselines      bool
	kafka          cost.Kafka
	localRetention time.Duration
}

func (p *pricingFlags) flags(f *pflag.FlagSet) {
	kafka := cost.DefaultKafka()
	f.StringVar(&p.file, "prices", "", "price table `FILE`, or usd or cny; see weir cost prices "+
		"(default: that of the servers, or in an estimate usd)")
	f.StringVar(&p.machine, "machine", "", "`NAME` of the machine in the price table on which weir's brokers run "+
		"(default: that of the servers, or in an estimate the cheapest)")
	f.BoolVar(&p.baselines, "baselines", false,
		"also compare with Kafka on three replicas and dedicated controllers, whatever weir's durability is")
	f.BoolVar(&p.asJSON, "json", false, "print JSON")
	f.IntVar(&p.kafka.Controllers, "kafka-controllers", kafka.Controllers,
		"dedicated controller instances of the Kafka clusters of --baselines, which it implies")
	f.Float64Var(&p.kafka.Target, "kafka-target", kafka.Target, "network utilisation of a Kafka broker at the peak")
	f.Float64Var(&p.kafka.DiskFill, "kafka-disk-fill", kafka.DiskFill, "used fraction of the Kafka brokers' volumes")
	f.DurationVar(&p.localRetention, "kafka-local-retention", time.Duration(kafka.LocalHours*float64(time.Hour)),
		"how long Kafka with tiered storage keeps records on its volumes")
}

// load validates the flags and reads the price table. It leaves the choice of the machine to the caller.
func (p *pricingFlags) load(f *pflag.FlagSet) (cost.Prices, error) {
	p.baselines = p.baselines || f.Changed("kafka-controllers")
	p.kafka.LocalHours = p.localRetention.Hours()
	err := errors.Join(
		flagBetween("kafka-local-retention", p.localRetention, time.Minute, 7*cost.Day),
		flagBetween("kafka-controllers", p.kafka.Controllers, 0, costControllersMax),
		flagBetween("kafka-target", p.kafka.Target, 0.1, 1),
		flagBetween("kafka-disk-fill", p.kafka.DiskFill, 0.1, 1))
	if err != nil {
		return cost.Prices{}, err
	}
	return costfile.LoadPrices(p.file)
}

// flagBetween returns an error unless low <= value <= high, which NaN never is.
func flagBetween[T ~int | ~int64 | ~float64](name string, value, low, high T) error {
	if value >= low && value <= high {
		return nil
	}
	return fmt.Errorf("--%s %v: must be between %v and %v", name, value, low, high)
}

// meterFlags configure `weir cost`.
type meterFlags struct {
	pricingFlags
	http       cli.HTTPTarget
	cluster    cli.AdminTarget
	duration   time.Duration
	zones, top int
}

func costCommand() *cobra.Command {
	var c meterFlags
	cmd := &cobra.Command{
		Use: "cost", Short: "Show the bill per hour and per topic, beside that of Kafka",
		Long: `Meter a running server or cluster for --duration, and print its bill beside those of the cheapest Kafka
and Amazon MSK clusters with the same durability and traffic, and then each topic's share. The prices and
the machine are those of the servers' --prices and --machine. Ctrl-C ends the measurement early.

Without --http or --cluster, the command tries the default of each, in that order. Whatever it could
not measure, such as an unreachable node, is listed under the bill. See docs/operate/cost.md for the method.`,
		Example: `  weir cost
  weir cost --cluster 10.0.0.1:9192 --duration 1h --prices my-prices.yaml
  weir cost estimate workload.yaml`,
		Args: cobra.NoArgs,
		RunE: c.run,
	}
	f := cmd.Flags()
	c.flags(f)
	c.http.Flags(f)
	c.cluster.Flags(f, cli.DefaultClusterAddr)
	f.DurationVar(&c.duration, "duration", 10*time.Second, "how long to measure")
	f.IntVar(&c.zones, "zones", 0,
		"assume brokers and clients spread evenly over this many zones (default: measure the traffic between zones)")
	f.IntVar(&c.top, "top", 20, "number of topics to list; 0 lists all, as --json always does")
	cmd.MarkFlagsMutuallyExclusive("http", "cluster")
	cmd.AddCommand(costEstimateCommand(), costPricesCommand())
	return cmd
}

func costPricesCommand() *cobra.Command {
	return &cobra.Command{
		Use: "prices [usd|cny]", Short: "Print a built-in price table, as a template for --prices",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := "usd"
			if len(args) > 0 {
				name = args[0]
			}
			text, ok := costfile.BuiltInPrices(name)
			if !ok {
				return fmt.Errorf("no built-in price table %q; choose cny or usd", name)
			}
			_, err := io.WriteString(cmd.OutOrStdout(), text)
			return err
		},
	}
}

func (c *meterFlags) run(cmd *cobra.Command, _ []string) error {
	table, err := c.load(cmd.Flags())
	err = errors.Join(err, flagBetween("duration", c.duration, costDurationMin, costDurationMax),
		flagBetween("zones", c.zones, 0, costZonesMax), flagBetween("top", c.top, 0, 1_000_000))
	if err != nil {
		return err
	}
	if cmd.Flags().Changed("http") {
		c.cluster.Addr = ""
	} else if cmd.Flags().Changed("cluster") {
		c.http.Addr = ""
	}
	var report *meterReport
	err = withUsageSource(cmd.Context(), c.http, c.cluster, func(source usageSource) error {
		ctx, cancel := cli.Interrupted(cmd)
		defer cancel()
		prices, caveats, err := c.choosePrices(table, source.sample())
		if err != nil {
			return err
		}
		if !c.asJSON {
			cmd.PrintErrf("measuring for %s\n", c.duration)
		}
		source = meterWALs(source)
		m := measureUsage(ctx, source, c.duration)
		if m.Usage.Hours == 0 {
			return errors.New("interrupted before anything was measured")
		}
		if c.zones > 0 {
			m.Usage.Traffic.Zones, m.Usage.Traffic.Crossed = c.zones, nil
		}
		report = newMeterReport(m, prices, c.kafka)
		report.Missing = append(report.Missing, caveats...)
		report.showsBaselines = c.baselines
		if c.zones == 0 {
			report.ZoneWarnings = m.Zones.Warnings()
		}
		source.annotate(report)
		return nil
	})
	switch {
	case err != nil:
		return err
	case c.asJSON:
		return printCostJSON(cmd.OutOrStdout(), report)
	}
	_, err = io.WriteString(cmd.OutOrStdout(), report.text(c.top))
	return err
}

// choosePrices returns the servers' own table and machine, as far as no flag replaces them. table is that of --prices.
func (c *meterFlags) choosePrices(table cost.Prices, s cost.Sample) (_ cost.Prices, caveats []string, _ error) {
	own, others := s.Prices()
	if own != nil && c.file == "" {
		table = *own
	}
	if own == nil || c.machine != "" {
		table, err := costfile.OnMachine(table, c.machine)
		return table, nil, err
	}
	if len(others) > 0 {
		caveats = append(caveats, fmt.Sprintf("the nodes %v have another --machine or --prices than the first broker, "+
			"and are priced like it", others))
	}
	on, err := table.OnNamed(own.Machine)
	if err == nil {
		return on, caveats, nil
	}
	if own.Machine != "" && len(table.Machines) > 0 {
		caveats = append(caveats, fmt.Sprintf("the price table lacks the servers' machine, %s; choose one with --machine",
			cli.Printable(own.Machine)))
	}
	return table, caveats, nil
}

func printCostJSON[T meterReport | estimateReport](w io.Writer, report *T) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(report)
}

// usageSource samples a standalone server or a cluster.
type usageSource interface {
	// sample does not fail: a node that cannot be read has a Problem, and the inventory is the last one known.
	sample() cost.Sample
	// annotate adds the cluster id and the source's own caveats, after the last sample.
	annotate(*meterReport)
}

// measureUsage samples a source for a duration, or until ctx ends.
func measureUsage(ctx context.Context, source usageSource, duration time.Duration) cost.Measurement {
	interval := min(max(duration/60, time.Second), 5*time.Second)
	var meter cost.Meter
	start := time.Now()
	meter.Add(0, source.sample())
	for at := time.Duration(0); at < duration && ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-time.After(min(at+interval, duration) - time.Since(start)):
		}
		at = time.Since(start)
		meter.Add(at, source.sample())
	}
	return meter.Result()
}
