package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/kafkaops"
)

type resetRow kafkaops.OffsetChange

func (r resetRow) Cells() []string {
	return []string{r.Topic, cli.Decimal(r.Partition), cli.Decimal(r.Previous), cli.Decimal(r.Offset)}
}

func groupReset(conn *cli.ClientOptions) *cobra.Command {
	var r kafkaops.Reset
	var dryRun bool
	cmd := &cobra.Command{
		Use: "reset GROUP", Short: "Set the offsets of a group that has no members", Args: cobra.ExactArgs(1),
		Example: "  weir group reset billing --to 2h --dry-run\n  weir group reset billing --topic orders -p 0 --to 1500",
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Group = args[0]
			return cli.WithAdmin(cmd, conn, func(ctx context.Context, adm *kadm.Client) error {
				changes, err := r.Plan(ctx, adm)
				if errors.Is(err, kafkaops.ErrNoOffsets) {
					err = fmt.Errorf("%w with --topic", err)
				}
				if err == nil && !dryRun {
					err = kafkaops.CommitReset(ctx, adm, r.Group, changes)
				}
				if err != nil {
					return fmt.Errorf("reset group %s: %w", cli.Printable(r.Group), err)
				}
				rows := make([]resetRow, len(changes))
				for i, change := range changes {
					rows[i] = resetRow(change)
				}
				return cli.PrintListing(cmd, "TOPIC\tPARTITION\tPREVIOUS\tOFFSET", rows)
			})
		},
	}
	cmd.Flags().Var(&r.To, "to", kafkaops.PositionHelp)
	cmd.Flags().StringSliceVarP(&r.Topics, "topic", "t", nil, "topics to reset (default: all that have offsets)")
	cmd.Flags().Int32SliceVarP(&r.Partitions, "partition", "p", nil, "reset only these `partitions`, such as 0,2")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the offsets without committing them")
	cobra.CheckErr(cmd.MarkFlagRequired("to"))
	return cli.WithJSON(cmd)
}

func groupDeleteCommand(conn *cli.ClientOptions) *cobra.Command {
	var topics []string
	cmd := &cobra.Command{
		Use: "delete GROUP...", Short: "Delete empty groups and their offsets", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.WithAdmin(cmd, conn, func(ctx context.Context, adm *kadm.Client) error {
				for _, group := range args {
					for _, topic := range topics {
						err := kafkaops.CommitReset(ctx, adm, group, []kafkaops.OffsetChange{{Topic: topic, Offset: -1}})
						if err != nil {
							return fmt.Errorf("delete group %s from %s: %w", cli.Printable(group), cli.Printable(topic), err)
						}
					}
				}
				return groupDelete(cmd, args)(ctx, adm)
			})
		},
	}
	cmd.Flags().StringSliceVar(&topics, "rocketmq-topic", nil, "delete RocketMQ groups' progress in these `topics`")
	return cmd
}
