package tools

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// The flags of an estimate's zonal stores.
const (
	zonalCountFlag        = "zonal-store-count"
	zonalMaxSizeFlag      = "zonal-max-object-size"
	zonalTokensFlag       = "zonal-commit-cost"
	zonalTokensPerMiBFlag = "zonal-mib-cost"
)

// The notes for a price table without zonal stores.
const (
	noZonalPrices = "The price table has no prices for zonal stores; add the zonal-store keys, as in " +
		"`weir cost prices usd`."
	zonalAtBucketPrices = "Zonal stores are billed at the bucket's request prices. " + noZonalPrices
)

func (c *estimateFlags) zonalFlags(f *pflag.FlagSet) {
	rule := &c.ZonalRule
	f.IntVar(&c.ZonalStores, zonalCountFlag, 0, "with --wal object: put 2 or 3 zonal stores in front of the bucket")
	f.Var((*cli.ByteSize)(&rule.MaxBytes), zonalMaxSizeFlag, "largest WAL object that goes to the zonal stores")
	f.Float64Var(&rule.Tokens, zonalTokensFlag, rule.Tokens,
		"what a WAL object in the zonal stores takes from --wal-budget; a PUT to the bucket takes 1")
	f.Float64Var(&rule.TokensPerMiB, zonalTokensPerMiBFlag, rule.TokensPerMiB, "what each MiB of it takes in addition")
}

func (c *estimateFlags) validateZonal(f *pflag.FlagSet) error {
	if c.ZonalStores == 0 {
		for _, name := range []string{zonalMaxSizeFlag, zonalTokensFlag, zonalTokensPerMiBFlag} {
			if f.Changed(name) {
				return fmt.Errorf("--%s needs zonal stores; add --%s 3", name, zonalCountFlag)
			}
		}
		return nil
	}
	if !c.ObjectWAL {
		return fmt.Errorf("--%s needs an object WAL; add --wal object", zonalCountFlag)
	}
	return errors.Join(
		flagBetween(zonalCountFlag, c.ZonalStores, 2, 3),
		flagBetween(zonalMaxSizeFlag, cli.ByteSize(c.ZonalRule.MaxBytes), 1<<10, 1<<30),
		flagBetween(zonalTokensFlag, c.ZonalRule.Tokens, 0, 100),
		flagBetween(zonalTokensPerMiBFlag, c.ZonalRule.TokensPerMiB, 0, 100))
}

// addZonalNotes adds the assumptions and warnings about an estimate's zonal stores.
func (c *estimateFlags) addZonalNotes(r *estimateReport) {
	if c.ZonalStores == 0 {
		return
	}
	r.Assumptions = append(r.Assumptions,
		fmt.Sprintf("Of %d zonal stores, %d get each WAL object of %s.", c.ZonalStores, cost.ZonalCopies,
			describeZonalRule(c.ZonalRule)),
		fmt.Sprintf("A zonal PUT takes %s and pays no fee between zones. Each broker reads each store's marker every %s.",
			cost.ZonalPutTime, cost.ZonalMarkerInterval))
	rule, ok := r.Prices.MatchingZonalRule()
	switch {
	case !r.Prices.EffectiveZonal().Given:
		r.Warnings = append(r.Warnings, zonalAtBucketPrices)
	case ok && rule.MaxBytes == 0:
		r.Assumptions = append(r.Assumptions, "At these prices the bucket is cheaper for a WAL object of any size.")
	case ok:
		r.Assumptions = append(r.Assumptions,
			fmt.Sprintf("These prices match zonal objects of %s.", describeZonalRule(rule)))
	}
}

func describeZonalRule(rule cost.ZonalRule) string {
	return fmt.Sprintf("up to %d KiB, for %.3g tokens plus %.3g per MiB", rule.MaxBytes>>10, rule.Tokens,
		rule.TokensPerMiB)
}

// walChoiceTable renders what the workload costs with each kind of WAL.
func (r *estimateReport) walChoiceTable() string {
	month := r.Prices.MonthHours / r.Usage.Hours
	rows := [][]string{{"WAL, " + r.Currency + " PER MONTH", "BUCKET PUT/S", "ZONAL PUT/S", "WAL", "WHOLE BILL", ""}}
	for _, c := range r.WALChoices {
		mark := ""
		if c.Current {
			mark = "in this bill"
		}
		rows = append(rows, []string{c.Choice, cli.FormatAmount(c.BucketPutsPerSecond),
			cli.FormatAmount(c.ZonalPutsPerSecond), r.money(c.WAL * month), r.money(c.Total * month), mark})
	}
	notes := []string{"The WAL column is what object stores charge for it. Every row has the same --volume-size."}
	if !r.Prices.EffectiveZonal().Given {
		notes = append(notes, noZonalPrices)
	}
	return "\n" + cli.FormatCostTable(rows, 4) + strings.Join(notes, "\n") + "\n"
}
