package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/units"
)

func topicDelete(conn *cli.ClientOptions) *cobra.Command {
	var purge bool
	var id string
	cmd := &cobra.Command{
		Use:   "delete TOPIC...",
		Short: "Delete topics",
		Long: `Delete topics. Their names are free at once, but their data stays for --deleted-topic-retention,
a day by default, so that weir topic undelete can bring them back.

--purge removes the data now. That includes earlier topics of the same name that were deleted.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, names []string) error {
			if id != "" && (!purge || len(names) > 1) {
				return errors.New("--id selects a deleted topic to purge; give it with --purge and one name")
			}
			return cli.WithClient(cmd, conn, func(ctx context.Context, client *kgo.Client) error {
				d := topicDeleter{client: client, out: cmd.OutOrStdout(), purge: purge}
				if id != "" {
					return d.purgeByID(ctx, names[0], id)
				}
				return d.delete(ctx, names)
			})
		},
	}
	cmd.Flags().BoolVar(&purge, "purge", false, "remove the data now; this cannot be undone")
	cmd.Flags().StringVar(&id, "id", "", "purge only the deleted topic with this `ID`, and delete no live one")
	return cmd
}

// topicDeleter is one run of weir topic delete.
type topicDeleter struct {
	client *kgo.Client
	out    io.Writer
	purge  bool
}

// delete goes on after a topic that has failed, because the others were deleted by the same request.
func (d topicDeleter) delete(ctx context.Context, names []string) error {
	adm := kadm.NewClient(d.client)
	answers, err := adm.DeleteTopics(ctx, names...)
	if err != nil {
		return err
	}
	var errs []error
	for _, r := range answers.Sorted() {
		err := r.Err
		if d.purge && (err == nil || errors.Is(err, kerr.UnknownTopicOrPartition)) {
			err = d.purgeByName(ctx, r)
		} else if err == nil {
			d.printWayBack(ctx, r)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("delete topic %s: %w", r.Topic, explainMissingTopic(ctx, adm, err, r.Topic)))
		}
	}
	return errors.Join(errs...)
}

// printWayBack prints no way back if the broker keeps nothing, as Kafka does.
func (d topicDeleter) printWayBack(ctx context.Context, r kadm.DeleteTopicResponse) {
	_, _ = fmt.Fprintf(d.out, "deleted topic %s\n", r.Topic)
	kept, _ := readPages[manage.DeletedTopic](ctx, d.client, manage.Request{Op: manage.ListDeletedTopics, Name: r.Topic})
	i := slices.IndexFunc(kept.Rows, func(t manage.DeletedTopic) bool { return t.ID == metadata.KafkaID([16]byte(r.ID)) })
	if i < 0 {
		return
	}
	command := "weir topic undelete " + r.Topic
	if len(kept.Rows) > 1 {
		command += " --id=" + kept.Rows[i].ID
	}
	until := formatMillis(kept.Rows[i].Purge)
	_, _ = fmt.Fprintf(d.out, "  its data stays until %s; to bring it back: %s\n", until, command)
}

func (d topicDeleter) purgeByName(ctx context.Context, r kadm.DeleteTopicResponse) error {
	purged, err := kafkaops.PurgeTopic(ctx, d.client, r.Topic, "")
	switch {
	case err != nil && r.Err == nil:
		return fmt.Errorf("it is deleted, but not purged: %w", err)
	case err != nil:
		return err
	case len(purged) == 0 && r.Err != nil:
		return r.Err
	}
	_, err = fmt.Fprintf(d.out, "deleted topic %s and purged its data\n", r.Topic)
	return err
}

func (d topicDeleter) purgeByID(ctx context.Context, name, id string) error {
	purged, err := kafkaops.PurgeTopic(ctx, d.client, name, id)
	if err == nil && len(purged) == 0 {
		err = fmt.Errorf("no deleted topic has this name and the id %s; weir topic list --deleted shows them", id)
	}
	if err != nil {
		return fmt.Errorf("purge topic %s: %w", name, err)
	}
	_, err = fmt.Fprintf(d.out, "purged the data of deleted topic %s with id %s\n", name, id)
	return err
}

func topicUndelete(conn *cli.ClientOptions) *cobra.Command {
	r := manage.Request{Op: manage.UndeleteTopic}
	cmd := &cobra.Command{
		Use:   "undelete TOPIC...",
		Short: "Bring deleted topics back, with their records, settings and committed offsets",
		Args:  cobra.MinimumNArgs(1),
	}
	cmd.Flags().StringVar(&r.ID, "id", "", "the topic's `ID`, if several deleted topics had its name")
	runUnhurried(cmd, conn, func(ctx context.Context, client *kgo.Client, names []string) error {
		if r.ID != "" && len(names) > 1 {
			return errors.New("--id selects one topic; give it with one name")
		}
		for _, r.Name = range names {
			t, err := kafkaops.Manage[manage.DeletedTopic](ctx, client, r)
			if err != nil {
				return fmt.Errorf("undelete topic %s: %w", r.Name, err)
			}
			_, _ = fmt.Fprintf(cmd.OutOrStdout(), "undeleted topic %s with %s\n", t.Topic,
				cli.Count(t.Partitions, "partition", "partitions"))
		}
		return nil
	})
	return cmd
}

// withDeleted adds --deleted to the command that lists the live topics.
func withDeleted(conn *cli.ClientOptions, list *cobra.Command) *cobra.Command {
	var deleted bool
	list.Flags().BoolVar(&deleted, "deleted", false, "list the deleted topics that can be brought back instead")
	list.MarkFlagsMutuallyExclusive("deleted", "internal")
	listLive := list.RunE
	list.RunE = func(cmd *cobra.Command, args []string) error {
		if !deleted {
			return listLive(cmd, args)
		}
		return cli.WithClient(cmd, conn, func(ctx context.Context, client *kgo.Client) error {
			all, err := readPages[manage.DeletedTopic](ctx, client, manage.Request{Op: manage.ListDeletedTopics})
			if err != nil {
				return fmt.Errorf("list deleted topics: %w", err)
			}
			const header = "TOPIC\tPARTITIONS\tID\tSIZE\tDELETED\tKEPT UNTIL"
			return cli.PrintResult(cmd, all.Rows, tableOf(header, all.Rows, func(t manage.DeletedTopic) cells {
				size := units.FormatSize(float64(t.Bytes))
				return cells{t.Topic, cli.Decimal(t.Partitions), t.ID, size, formatMillis(t.Deleted), formatMillis(t.Purge)}
			}))
		})
	}
	return list
}
