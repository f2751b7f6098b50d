package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

type resetRow kafkaops.OffsetChange

func (r resetRow) Cells() []string {
	return []string{r.Topic, cli.Decimal(r.Partition), cli.Decimal(r.Previous), cli.Decimal(r.Offset)}
}

func groupReset(conn *cli.ClientOptions) *cobra.Command {
	var r kafkaops.Reset
	var dryRun, create bool
	cmd := &cobra.Command{
		Use: "reset GROUP", Short: "Set the offsets of a group that has no members", Args: cobra.ExactArgs(1),
		Example: "  weir group reset billing --to 2h --dry-run\n  weir group reset billing --topic orders -p 0 --to 1500",
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Group = args[0]
			return cli.WithClient(cmd, conn, func(ctx context.Context, client *kgo.Client) error {
				adm := kadm.NewClient(client)
				r.IncludeRocketMQ(ctx, client)
				changes, err := r.Plan(ctx, adm)
				if errors.Is(err, kafkaops.ErrNoOffsets) {
					err = fmt.Errorf("%w with --topic", err)
				}
				if err == nil && !create {
					err = requireGroup(ctx, client, r.Group, changes)
				}
				if err == nil && !dryRun {
					err = kafkaops.CommitReset(ctx, adm, r.Group, changes)
				}
				if err != nil {
					return fmt.Errorf("reset group %s: %w", cli.Printable(r.Group), explainMissingTopic(ctx, adm, err, r.Topics...))
				}
				noteResetTime(cmd, &r.To)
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
	cmd.Flags().BoolVar(&create, "create", false, "create the group if it does not exist")
	cobra.CheckErr(cmd.MarkFlagRequired("to"))
	return cli.WithJSON(cmd)
}

// noteResetTime shows how a time was read, because a user may have meant the local zone.
func noteResetTime(cmd *cobra.Command, to *kafkaops.Position) {
	ms, isTime := to.Time()
	if !isTime {
		return
	}
	const layout = time.DateTime + " MST"
	local := time.UnixMilli(ms)
	text := local.UTC().Format(layout)
	if local.Format(layout) != text {
		text += ", which is " + local.Format(layout)
	}
	cmd.PrintErrln("note: the offsets are those of", text)
}

// requireGroup refuses the reset of a mistyped group, which would create it and leave the intended one as it is.
func requireGroup(ctx context.Context, client *kgo.Client, name string, changes []kafkaops.OffsetChange) error {
	if slices.ContainsFunc(changes, func(c kafkaops.OffsetChange) bool { return c.Previous >= 0 }) {
		return nil
	}
	_, err := kafkaops.DescribeGroup(ctx, client, name)
	if !errors.Is(err, kafkaops.ErrNoGroup) && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	hint := "see weir group list"
	groups, _ := kadm.NewClient(client).ListGroups(ctx) // they serve only a suggestion
	if near := cli.Suggest(name, groups.Groups()); near != "" {
		hint = "did you mean " + cli.Printable(near) + "?"
	}
	return fmt.Errorf("%w, and only --create makes one; %s", kafkaops.ErrNoGroup, hint)
}

func groupDeleteCommand(conn *cli.ClientOptions) *cobra.Command {
	var topics []string
	cmd := &cobra.Command{
		Use: "delete GROUP...", Short: "Delete empty groups and their offsets", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("rocketmq-topic") {
				return cli.WithAdmin(cmd, conn, groupDelete(cmd, args))
			}
			return cli.WithClient(cmd, conn, rocketMQGroupDelete(cmd, args, topics))
		},
	}
	cmd.Flags().StringSliceVar(&topics, "rocketmq-topic", nil, "delete RocketMQ groups from these `topics` instead")
	return cmd
}

func rocketMQGroupDelete(cmd *cobra.Command, groups, topics []string) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error {
		if len(topics) == 0 {
			return errors.New("--rocketmq-topic needs a topic")
		}
		for _, group := range groups {
			for _, topic := range topics {
				what := fmt.Sprintf("group %s from %s", cli.Printable(group), cli.Printable(topic))
				r := manage.Request{Op: manage.DeleteGroup, Name: group, Topic: topic}
				if _, err := kafkaops.Manage[struct{}](ctx, client, r); err != nil {
					return fmt.Errorf("delete %s: %w", what, err)
				}
				_, _ = fmt.Fprintln(cmd.OutOrStdout(), "deleted", what)
			}
		}
		return nil
	}
}
