package tools

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/controller/elastic/machine"
)

const estimateRetentionMax = 3650 * cost.Day

// estimateFlags configure `weir cost estimate`. Those that `weir server` also has keep its names and defaults.
type estimateFlags struct {
	pricingFlags
	cost.Deployment
	size      string
	keyed     bool
	wal       string
	walCommit server.CommitFlag
	walBudget string
	minRate   server.MinRateFlag
}

func costEstimateCommand() *cobra.Command {
	c := estimateFlags{Deployment: cost.DefaultDeployment()}
	cmd := &cobra.Command{
		Use: "estimate WORKLOAD", Short: "Estimate the bill for a workload file, without a cluster",
		Long: `Estimate one day's bill for a workload, beside those of the cheapest Kafka and Amazon MSK clusters
with the same durability. --baselines adds Kafka with three replicas, in one zone and in several.

WORKLOAD is a workload file of the OpenMessaging Benchmark, as for weir bench, with a fixed producerRate
or a producerRateList of [hour, minute, messages per second] points. See docs/operate/cost.md for the method.
The smallest file is:

  topics: 1
  partitionsPerTopic: 64
  messageSize: 1024
  subscriptionsPerTopic: 2
  producerRate: 50000`,
		Example: `  weir cost estimate workload.yaml --retention 7d --zones 3
  weir cost estimate workload.yaml --size small`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("expected one workload file, got %d; see `weir cost estimate --help`", len(args))
			}
			return nil
		},
		RunE: c.run,
	}
	c.flags(cmd.Flags())
	return cmd
}

func (c *estimateFlags) flags(f *pflag.FlagSet) {
	c.pricingFlags.flags(f)
	f.StringVar(&c.size, "size", "", "small, medium or large: the cluster of weir init --size, in three zones; "+
		"other flags override its settings")
	f.Var((*cli.ByteSize)(&c.GatherBelow), "gather-leaders-below",
		"produced bytes a second below which one node leads all partitions, and alone writes a WAL; 0 is off")
	f.Var((*cli.RetentionAge)(&c.Retention), "retention", "how long records are kept, such as 12h or 7d")
	f.IntVar(&c.Controllers, "controllers", c.Controllers, "on-demand controllers; see --controller-capacity")
	f.Float64Var(&c.ControllerCapacity, "controller-capacity", c.ControllerCapacity,
		"fraction of a broker's traffic that a controller carries; 0 for small, controller-only nodes")
	f.BoolVar(&c.Spot, "spot", c.Spot, "run the other brokers on spot instances; --spot=false for on-demand ones")
	c.zoneFlags(f)
	f.Var((*cli.ByteSize)(&c.VolumeBytes), "volume-size", "volumes of each weir instance: boot disk, WAL and metadata")
	f.Float64Var(&c.Target, "scale-target", c.Target, "network utilisation that the autoscaler stays below")
	f.DurationVar(&c.Lead, "scale-lead", c.Lead, "how long a broker is paid for before the load needs it")
	f.DurationVar(&c.Cooldown, "scale-cooldown", c.Cooldown, "how long a broker is paid for after it becomes surplus")
	f.StringVar(&c.wal, "wal", server.WALOnVolume, "WAL storage: volume or object")
	c.walFlags(f)
	c.zonalFlags(f)
	f.DurationVar(&c.UploadAge, "upload-age", c.UploadAge, "upload records this long after they are appended")
	f.Var((*cli.ByteSize)(&c.UploadBytes), "upload-size", "or when this many bytes are pending")
	f.Float64Var(&c.ColdReads, "cold-reads", c.ColdReads,
		"fraction of consumed bytes that is read from the object store instead of memory")
}

func (c *estimateFlags) validate() error {
	c.ObjectWAL = c.wal == server.WALOfObjects
	switch {
	case c.Retention == 0 || c.Retention > estimateRetentionMax:
		return errors.New("--retention: must be at most 3650d; with unlimited retention the bill grows every day")
	case c.VolumeBytes > 0 && c.VolumeBytes < 1<<20:
		return fmt.Errorf("--volume-size %d: give a unit, such as 20GiB", c.VolumeBytes)
	}
	return errors.Join(
		checkWALKind(c.wal),
		flagBetween("controllers", c.Controllers, 1, costControllersMax),
		flagBetween("controller-capacity", c.ControllerCapacity, 0, 1),
		flagBetween("volume-size", cli.ByteSize(c.VolumeBytes), 0, 64<<40),
		flagBetween("scale-target", c.Target, 0.1, 0.95),
		flagBetween("scale-lead", c.Lead, 0, cost.Day),
		flagBetween("scale-cooldown", c.Cooldown, 0, cost.Day),
		flagBetween("wal-linger", c.WALLinger, time.Millisecond, server.LingerMax), c.validateWAL(),
		flagBetween("upload-age", c.UploadAge, 10*time.Millisecond, cost.Day),
		flagBetween("upload-size", cli.ByteSize(c.UploadBytes), 1<<20, 5<<30),
		flagBetween("cold-reads", c.ColdReads, 0, 1))
}

// estimateReport is the output of `weir cost estimate`.
type estimateReport struct {
	Workload   string `json:"workload"`
	Partitions int64  `json:"partitions"`
	MinBrokers int    `json:"min_brokers"` // besides the controllers
	MaxBrokers int    `json:"max_brokers"`
	pricedUsage
	// SmallControllers is the comparison for weir with controller-only nodes, if it has none and they are cheaper.
	SmallControllers *cost.Baselines `json:"with_small_controllers,omitempty"`
	Warnings         []string        `json:"warnings"`

	WALChoices []cost.WALChoiceCost `json:"wal_choices"`
}

func (c *estimateFlags) run(cmd *cobra.Command, args []string) error {
	if err := c.applySize(cmd.Flags()); err != nil {
		return err
	}
	if c.GatherBelow > 0 && c.GatherBelow < 1<<10 {
		return fmt.Errorf("--gather-leaders-below %d: must be at least 1KiB; give a unit, such as 3MiB", c.GatherBelow)
	}
	if err := errors.Join(c.validate(), c.validateZones(cmd.Flags()), c.validateZonal(cmd.Flags())); err != nil {
		return c.explainSize(err)
	}
	if c.WALBudget != 0 && cmd.Flags().Changed("wal-linger") {
		return server.ErrBudgetAndLinger
	}
	prices, pricesErr := c.load(cmd.Flags())
	if pricesErr == nil {
		prices, pricesErr = costfile.OnMachine(prices, c.machine)
	}
	workload, err := costfile.LoadWorkload(args[0])
	if err := errors.Join(pricesErr, err); err != nil {
		return err
	}
	workload.Keyed = workload.Keyed || c.keyed
	if c.ObjectWAL && cmd.Flags().Changed("wal-linger") { // the server takes that as a budget too
		c.WALBudget = 1 / c.WALLinger.Seconds()
	}
	c.paceRelay(cmd.Flags(), prices)
	prices = c.chooseMachine(prices, workload, c.Deployment)
	e := cost.Estimate(workload, c.Deployment, prices.Capacity())
	r := &estimateReport{
		Workload: workload.Name, Partitions: workload.Partitions(), MinBrokers: e.MinBrokers, MaxBrokers: e.MaxBrokers,
		pricedUsage: priceUsage("day", e.Usage, prices, c.kafka, cost.FinalBytes, cost.Integral),
		Warnings:    append([]string{}, e.Warnings...),
	}
	r.showsBaselines = c.baselines
	r.Headline.Conditions = append(r.Headline.Conditions, c.describeWorkload(workload))
	r.Assumptions = append(r.Assumptions, c.assumptions(e, prices)...)
	r.Assumptions = append(r.Assumptions, c.zoneAssumptions(workload)...)
	c.addZonalNotes(r)
	if c.ControllerCapacity > 0 && prices.Controller < prices.OnDemand {
		dedicated := c.Deployment
		dedicated.ControllerCapacity = 0
		on := c.chooseMachine(prices, workload, dedicated)
		b := on.Baselines(cost.Estimate(workload, dedicated, on.Capacity()).Usage, c.kafka, cost.FinalBytes)
		r.SmallControllers = &b
	}
	r.WALPolicies = cost.EstimateWALPolicies(workload, c.Deployment, prices)
	r.WALChoices = cost.EstimateWALChoices(workload, c.Deployment, prices)
	if c.asJSON {
		return printCostJSON(cmd.OutOrStdout(), r)
	}
	_, err = io.WriteString(cmd.OutOrStdout(), r.text())
	return err
}

// chooseMachine puts weir on its cheapest machine, unless --machine has named one.
func (c *estimateFlags) chooseMachine(prices cost.Prices, w cost.Workload, d cost.Deployment) cost.Prices {
	if c.machine != "" {
		return prices
	}
	return prices.OnCheapest(w, d)
}

func (c *estimateFlags) assumptions(e cost.Estimation, prices cost.Prices) []string {
	market, wal := "on-demand", "WAL on a volume"
	if c.Spot {
		market = "spot"
	}
	if c.ObjectWAL {
		wal = c.describeObjectWAL()
	}
	brokers := fmt.Sprint(e.MinBrokers)
	if e.MaxBrokers > e.MinBrokers {
		brokers += fmt.Sprint(" to ", e.MaxBrokers)
	}
	return []string{
		fmt.Sprintf("weir: %d on-demand controllers at %s of a broker's capacity, and %s %s brokers, at most %s busy.",
			c.Controllers, formatPercent(c.ControllerCapacity), brokers, market, formatPercent(c.Target)),
		fmt.Sprintf("A broker is paid for from %s before it is needed until %s after, with %s of volumes.",
			c.Lead, c.Cooldown, cli.ByteSize(c.VolumeBytes)),
		fmt.Sprintf("%s; uploads of up to %s after %s; %s of reads from the object store.",
			wal, cli.ByteSize(c.UploadBytes), c.UploadAge, formatPercent(c.ColdReads)),
		"The workload repeats daily, uncompressed and even over its partitions.",
		describeCapacity(prices),
	}
}

// describeWorkload returns the conditions of a ratio that the usage does not show.
func (c *estimateFlags) describeWorkload(w cost.Workload) string {
	retention := c.Retention.String()
	if c.Retention%cost.Day == 0 {
		retention = fmt.Sprintf("%dd", c.Retention/cost.Day)
	}
	return fmt.Sprintf("The retention is %s, and each topic has %d subscription(s).", retention, w.Subscriptions)
}

func describeCapacity(prices cost.Prices) string {
	network := cli.FormatAmount(prices.Network / (1 << 20))
	if prices.Cores == 0 {
		return fmt.Sprintf("Instances are limited by their network, %s MiB/s each way, and not by CPU.", network)
	}
	return fmt.Sprintf("A broker of weir sends up to %.0f MiB/s, on a network of %s MiB/s and %d core(s). A MiB that is "+
		"produced, routed and consumed takes %v of CPU.", prices.Capacity()/(1<<20), network, prices.Cores, machine.CPUPerMiB)
}

func (r *estimateReport) text() string {
	t := &r.Usage.Traffic
	const otherMethod = "Storage is charged for the full store all day. Integrated over the day on which it fills"
	baselines := r.baselineTables(otherMethod)
	if r.showsBaselines {
		baselines += r.smallControllersLine()
	}
	return fmt.Sprintf("workload %s: %d partition(s), peak %s MiB/s in and %s MiB/s out\n\n",
		r.Workload, r.Partitions, cli.FormatAmount(t.PeakIn/(1<<20)), cli.FormatAmount(t.PeakOut/(1<<20))) +
		r.billTable() + baselines + r.walChoiceTable() + r.walPolicyTable("in this bill", walEstimateNote) +
		r.assumptionList() + formatCostList("Warnings", r.Warnings)
}

func (r *estimateReport) smallControllersLine() string {
	b := r.SmallControllers
	if b == nil {
		return ""
	}
	if r.Usage.Traffic.Crossed != nil {
		return fmt.Sprintf("\nWith controller-only nodes (--controller-capacity 0), weir costs %s in %d zones.\n",
			r.money(b.Weir.AcrossZones.Amount), b.Zones)
	}
	return fmt.Sprintf("\nWith controller-only nodes (--controller-capacity 0), weir costs %s in one zone: ratios of "+
		"%.2f, %.2f and %.2f.\n", r.money(b.Weir.OneZone.Amount),
		b.Published.OneZone.Ratio, b.SmallControllers.OneZone.Ratio, b.Tiered.OneZone.Ratio)
}
