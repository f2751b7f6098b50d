package migrate

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier"
)

const promoteLong = `End the import of some topics, and make them writable on weir, all at once. This cannot be undone.

First stop their producers and consumers on Kafka, and let weir import run catch up. The command then copies the final
group offsets. It refuses if a transaction is open, an end moves or differs, or a group has members on Kafka.
It also refuses if weir's retention would delete records that a group has not read.`

const forceWarning = "warning: --force does not look at Kafka. Records and group offsets that were not copied are " +
	"missing on weir, and a transaction may be torn: weir may have only some of its records. Retention now deletes " +
	"the records past its limits, read or not."

func promoteCommand(o *options) *cobra.Command {
	var promote copier.PromoteOptions
	cmd := &cobra.Command{Use: "promote [TOPIC...]", Short: "Make imported topics writable on weir", Long: promoteLong}
	o.requireChoice(cmd)
	f := cmd.Flags()
	f.DurationVar(&promote.QuietPeriod, "quiet-period", time.Second, "how long Kafka must have had no writes")
	f.BoolVar(&promote.Hold, "hold", false, "keep new records from retention and compaction until back has copied them")
	force := f.Bool("force", false, "promote what weir has, without Kafka; may lose records and tear transactions")
	cmd.RunE = func(cmd *cobra.Command, topics []string) error {
		promote.Notice = notifier(cmd)
		if !*force {
			return o.withBoth(cmd, topics, func(ctx context.Context, im *copier.Importer) error {
				result, err := im.Promote(ctx, promote)
				if err != nil {
					return err
				}
				return printPromotion(cmd, result)
			})
		}
		if promote.Hold || f.Changed("quiet-period") {
			return errors.New("--force does without Kafka, so it takes neither --hold nor --quiet-period")
		}
		return o.withWeir(cmd, topics, func(ctx context.Context, im *copier.Importer) error {
			result, err := im.ForcePromotion(ctx)
			if err != nil {
				return err
			}
			promote.Notice(forceWarning)
			return printPromotion(cmd, result)
		})
	}
	return cmd
}

func printPromotion(cmd *cobra.Command, result copier.Promotion) error {
	p := &page{}
	p.lines(prefixed("promoted ", result.Promoted)...)
	return errors.Join(cli.PrintResult(cmd, result, p.print), failure("nothing was promoted", result.Obstacles))
}
