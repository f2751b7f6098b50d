package tools

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/wal"
)

// walFlags registers the settings of an estimate's object WAL.
func (c *estimateFlags) walFlags(f *pflag.FlagSet) {
	c.walCommit.Flags(f)
	f.DurationVar(&c.WALLinger, "wal-linger", server.DefaultLinger, server.LingerUsage)
	f.StringVar(&c.walBudget, "wal-budget", "auto",
		"with --wal object: the PUTs a second that each broker may make on average, or none; auto is one per --wal-linger")
	f.DurationVar(&c.WALPutTime, "wal-put-time", c.WALPutTime,
		"with --wal object: how long a small PUT takes, which bounds the PUT rate of immediate commits")
}

func checkWALKind(kind string) error {
	if kind != server.WALOnVolume && kind != server.WALOfObjects {
		return fmt.Errorf("--wal %q: must be %s or %s", kind, server.WALOnVolume, server.WALOfObjects)
	}
	return nil
}

func (c *estimateFlags) validateWAL() error {
	c.WALCommit = c.walCommit.Policy
	if err := flagBetween("wal-put-time", c.WALPutTime, time.Millisecond, 10*time.Second); err != nil {
		return err
	}
	budget, err := clustersettings.Table[clustersettings.WALBudget].ParseFlag(c.walBudget)
	c.WALBudget = clustersettings.PutsPerSecond(budget)
	switch {
	case err != nil:
		return fmt.Errorf("--wal-budget %q: %w", c.walBudget, err)
	case c.WALBudget != 0 && !c.ObjectWAL:
		return server.ErrBudgetOnVolume
	}
	return c.walCommit.CheckLinger(c.wal, c.WALLinger)
}

// describeObjectWAL is the object WAL among an estimate's assumptions.
func (c *estimateFlags) describeObjectWAL() string {
	text := "WAL in the object store with"
	if c.WALCommit != (wal.CommitPolicy{Adaptive: true}) {
		text += fmt.Sprintf(" the policy %s,", c.WALCommit)
	}
	budget := "no request budget"
	if puts := c.EffectiveWALBudget(); !math.IsInf(puts, 1) {
		budget = fmt.Sprintf("a budget of %.6g PUTs a second", puts)
	}
	return fmt.Sprintf("%s %s and PUTs of %s", text, budget, c.WALPutTime)
}

// walMeteringSource is a usageSource that also meters the object WALs.
type walMeteringSource struct {
	usageSource
	start time.Time
	meter cost.WALMeter
}

func meterWALs(source usageSource) usageSource {
	return &walMeteringSource{usageSource: source, start: time.Now()}
}

func (s *walMeteringSource) sample() cost.Sample {
	at, sample := time.Since(s.start), s.usageSource.sample()
	s.meter.Add(at, sample)
	return sample
}

func (s *walMeteringSource) annotate(r *meterReport) {
	s.usageSource.annotate(r)
	if r.Usage.Zonal != (cost.WALStoreUsage{}) {
		return // the WALs' counters do not say which PUTs went to the bucket, so the policies have no price
	}
	prices := r.Prices
	if prices.WALStore.Given && r.Usage.WALStore.Requests.Put > 0 {
		prices.Put = prices.WALStore.Put
	}
	r.WALPolicies = s.meter.Result(prices, r.MeasuredSeconds)
}

// The notes under the table of commit policies.
const (
	walEstimateNote = "Each message counts as a produce request of its own. Producers that batch need fewer PUTs."
	walMeterNote    = "The other rows are estimates for the same batches. Producers that wait for their\n" +
		"acknowledgements send more batches under a faster policy, and so need more PUTs."
)

// walPolicyTable renders what the object WALs cost under each commit policy; current labels the one in use.
func (r *pricedUsage) walPolicyTable(current, note string) string {
	if len(r.WALPolicies) == 0 {
		return ""
	}
	rows := [][]string{{"OBJECT WAL, --wal-commit", "PUT/S", r.Currency + " PER " + strings.ToUpper(r.Period),
		"PER MONTH", ""}}
	for _, c := range r.WALPolicies {
		row := []string{cli.Printable(c.Policy), cli.FormatAmount(c.PutsPerSecond), r.money(c.Amount),
			r.money(c.Amount * r.Prices.MonthHours / r.Usage.Hours), ""}
		if c.Current {
			row[len(row)-1] = current
		}
		rows = append(rows, row)
	}
	return "\n" + cli.FormatCostTable(rows, 3) + note + "\n"
}
