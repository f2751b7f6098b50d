package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier"
)

// paceFlags adds the flags of a copy in either direction.
func paceFlags(cmd *cobra.Command, pace *copier.Pace) {
	f := cmd.Flags()
	f.BoolVar(&pace.Once, "once", false, "exit when the records that exist now, and the group offsets, are copied")
	f.DurationVar(&pace.Interval, "interval", 5*time.Second, "how often to look for changes and print the progress")
	f.DurationVar(&pace.Timeout, "timeout", 5*time.Minute, "with --once, fail after this long without progress")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		switch {
		case pace.Interval < 10*time.Millisecond:
			return errors.New("--interval must be at least 10ms")
		case f.Changed("timeout") && (!pace.Once || pace.Timeout <= 0):
			return errors.New("--timeout needs --once, and must be above 0")
		}
		return nil
	}
}

func runCommand(o *options) *cobra.Command {
	var run copier.RunOptions
	cmd := &cobra.Command{Use: "run [TOPIC...]", Short: "Copy records, topic settings and group offsets until interrupted"}
	paceFlags(cmd, &run.Pace)
	f := cmd.Flags()
	f.BoolVar(&run.SkipExpired, "skip-expired", false, "go on if Kafka deletes records before they are copied")
	acls := f.Bool("acls", false, "first add all of Kafka's ACLs to weir")
	unguarded := f.Bool("without-acls", false, "copy although weir may let users read what Kafka's ACLs deny them")
	quotas := f.Bool("quotas", false, "first set all of Kafka's client quotas on weir")
	cmd.RunE = func(cmd *cobra.Command, topics []string) error {
		run.Notice = notifier(cmd)
		run.Report = reporter(cmd, progressLines)
		return o.withBoth(cmd, topics, func(ctx context.Context, im *copier.Importer) error {
			if !*unguarded {
				if err := im.CheckExposure(ctx, *acls); err != nil {
					return fmt.Errorf("nothing was copied, because %w. To copy regardless, pass --without-acls", err)
				}
			}
			if *acls {
				if err := im.CopyACLs(ctx, run.Notice); err != nil {
					return fmt.Errorf("--acls: %w", err)
				}
			}
			if *quotas {
				if err := im.CopyQuotas(ctx, run.Notice); err != nil {
					return fmt.Errorf("--quotas: %w", err)
				}
			}
			status, err := im.Run(ctx, run)
			if err != nil {
				return errors.Join(err, failure("the last problems were", status.Problems))
			}
			return failure(needsAttention, alarms(status))
		})
	}
	return cmd
}

func progressLines(s copier.Status) []string {
	var states []copier.State
	for _, t := range s.Topics {
		states = append(states, t.State)
	}
	line := "topics: " + tally(states)
	switch {
	case s.Lag > 0:
		line += fmt.Sprintf("; %s copied, lag %d, %s/s", percent(s.Progress), s.Lag, formatBytes(s.BytesPerSecond))
		if s.SecondsLeft != nil {
			line += ", " + formatSeconds(s.SecondsLeft) + " left"
		}
		if s.SecondsUntilOvertaken != nil {
			line += ", " + formatSeconds(s.SecondsUntilOvertaken) + " ahead of Kafka's retention"
		}
	case len(s.Problems) > 0:
		line += "; lag unknown"
	case slices.Contains(states, copier.Importing):
		line += "; caught up"
	}
	line += groupSummary(s.Groups)
	return slices.Concat([]string{line}, alarms(s), remarks(s), prefixed("retrying: ", s.Problems))
}

// percent rounds down, so that 100% means that nothing is left.
func percent(p copier.Progress) string {
	if p.Lag == 0 {
		return "100%"
	}
	return cli.Decimal(min(99, int(100*float64(p.Offsets-p.Lag)/float64(p.Offsets)))) + "%"
}
