package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier"
)

const needsAttention = "the import needs attention"

func statusCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{Use: "status [TOPIC...]", Short: "Show the lag and the time left of each topic, and the groups"}
	sample := cmd.Flags().Duration("sample", 2*time.Second, "how long to measure the rates; 0 leaves out the time left")
	cmd.RunE = func(cmd *cobra.Command, topics []string) error {
		return o.withBoth(cmd, topics, func(ctx context.Context, im *copier.Importer) error {
			status, err := im.Status(ctx, *sample)
			if err != nil {
				return err
			}
			err = cli.PrintResult(cmd, status, statusPage(status).print)
			return errors.Join(err, failure(needsAttention, append(alarms(status), status.Problems...)))
		})
	}
	return cmd
}

func statusPage(s copier.Status) *page {
	var topics, groups []row
	for _, t := range s.Topics {
		state := string(t.State)
		if t.Held {
			state += ", held"
		}
		copied, lag := percent(t.Progress), cli.Decimal(t.Lag)
		if t.State == copier.Stopped || len(t.Partitions) == 0 {
			copied, lag = "-", "-"
		}
		topics = append(topics,
			row{t.Topic, state, copied, lag, formatSeconds(t.SecondsLeft), formatSeconds(t.SecondsUntilOvertaken)})
	}
	for _, g := range s.Groups {
		groups = append(groups, row{g.Group, string(g.State), yesNo(g.Active)})
	}
	p := &page{}
	p.table("TOPIC\tSTATE\tCOPIED\tLAG\tTIME LEFT\tAHEAD OF RETENTION", topics)
	p.table("GROUP\tOFFSETS\tRUNNING ON KAFKA", groups)
	p.lines(remarks(s)...)
	return p
}

// alarms returns a line for each topic that is stopped, has stray writes, or no longer matches its source.
func alarms(s copier.Status) []string {
	var lines []string
	for _, t := range s.Topics {
		if t.State == copier.Stopped {
			lines = append(lines, t.Topic+" is stopped: "+t.Reason)
		}
		if t.State == copier.Promoted && t.Reason != "" {
			lines = append(lines, t.Topic+" is promoted, but "+t.Reason)
		}
		if t.StrayOffsets > 0 {
			lines = append(lines, fmt.Sprintf("%s has stray writes: Kafka has %s past the promotion that weir lacks. %s",
				t.Topic, cli.Count(t.StrayOffsets, "offset", "offsets"), copier.StrayAdvice))
		}
	}
	return lines
}

// remarks returns the reasons that are no alarms.
func remarks(s copier.Status) []string {
	var lines []string
	for _, t := range s.Topics {
		if t.State != copier.Stopped && t.State != copier.Promoted && t.Reason != "" {
			lines = append(lines, t.Topic+": "+t.Reason)
		}
	}
	return lines
}
