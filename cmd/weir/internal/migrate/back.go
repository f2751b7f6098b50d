package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier"
)

const backLong = `Copy to Kafka the records that weir has accepted since the promotion, and the offsets of the groups
that run on weir. Before a promotion, only group offsets go back. Nothing else may write to these topics on Kafka.

weir keeps the records that have not gone back from retention and compaction, also while this command is not running.
When you no longer need the way back, end that with --release.`

func backCommand(o *options) *cobra.Command {
	var back copier.BackOptions
	cmd := &cobra.Command{Use: "back [TOPIC...]", Short: "Copy newer records and group offsets to Kafka", Long: backLong}
	o.requireChoice(cmd)
	paceFlags(cmd, &back.Pace)
	f := cmd.Flags()
	f.BoolVar(&back.Translate, "translate", false, "go on past gaps: records get other offsets, and groups follow them")
	f.BoolVar(&back.Forced, "forced", false, "also copy the topics that were promoted with --force")
	release := f.Bool("release", false, "copy nothing, and let weir's retention and compaction run again")
	cmd.MarkFlagsMutuallyExclusive("release", "translate")
	cmd.MarkFlagsMutuallyExclusive("release", "once")
	cmd.MarkFlagsMutuallyExclusive("release", "forced")
	cmd.RunE = func(cmd *cobra.Command, topics []string) error {
		if *release {
			return o.withWeir(cmd, topics, releaseHolds(cmd))
		}
		back.Report = reporter(cmd, backLines)
		return o.withBoth(cmd, topics, func(ctx context.Context, im *copier.Importer) error {
			status, err := im.Back(ctx, back)
			if err != nil {
				return errors.Join(err, failure("the last problems were", status.Problems))
			}
			findings := backAlarms(status)
			for _, g := range status.Groups {
				if back.Once && g.State == copier.GroupBehind && !g.Active {
					findings = append(findings, fmt.Sprintf("group %q has offsets that were not copied", g.Group))
				}
			}
			return failure("not everything has gone back", findings)
		})
	}
	return cmd
}

func releaseHolds(cmd *cobra.Command) action {
	return func(ctx context.Context, im *copier.Importer) error {
		names, err := im.Release(ctx)
		if err != nil {
			return err
		}
		p := &page{}
		p.lines(prefixed("released ", names)...)
		if len(names) == 0 {
			p.lines("no selected topic is held")
		}
		return cli.PrintResult(cmd, map[string][]string{"released": names}, p.print)
	}
}

func backLines(s copier.BackStatus) []string {
	var lag int64
	var states, groups []string
	for _, t := range s.Topics {
		lag += t.Lag
		switch {
		case t.Reason != "":
			states = append(states, "stopped")
		case t.Translated:
			states = append(states, "translated")
		default:
			states = append(states, "at the same offsets")
		}
	}
	for _, g := range s.Groups {
		if g.State == copier.GroupMoved {
			groups = append(groups, fmt.Sprintf("group %q has members or later offsets on Kafka, which stay", g.Group))
		}
	}
	line := fmt.Sprintf("topics: %s; lag %d%s", tally(states), lag, groupSummary(s.Groups))
	return slices.Concat([]string{line}, backAlarms(s), groups, prefixed("retrying: ", s.Problems))
}

func backAlarms(s copier.BackStatus) []string {
	var lines []string
	for _, t := range s.Topics {
		if t.Reason != "" {
			lines = append(lines, t.Topic+" is stopped: "+t.Reason)
		}
	}
	return lines
}
