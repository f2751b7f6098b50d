package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
)

func topicCommand() *cobra.Command {
	var conn cli.ClientOptions
	cmd := &cobra.Command{Use: "topic", Short: "Create, list, describe, alter, move, delete and undelete topics"}
	conn.Flags(cmd)
	cmd.AddCommand(topicCreate(&conn), withDeleted(&conn, topicList(&conn)), topicDelete(&conn), topicUndelete(&conn))
	for _, sub := range []*cobra.Command{cli.WithJSON(topicDescribe(&conn)), topicAlter(&conn), topicMove(&conn)} {
		cmd.AddCommand(suggestTopics(&conn, firstArgument, sub))
	}
	return cmd
}

func topicCreate(conn *cli.ClientOptions) *cobra.Command {
	var partitions int32
	var settings []string
	cmd := &cobra.Command{
		Use:   "create TOPIC",
		Short: "Create a topic",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			configs, err := parseTopicSettings(settings)
			if err != nil {
				return err
			}
			return cli.WithAdmin(cmd, conn, func(ctx context.Context, adm *kadm.Client) error {
				r, err := adm.CreateTopic(ctx, partitions, -1, configs, args[0])
				if err != nil {
					err = cli.KafkaError(err, r.ErrMessage)
					if errors.Is(err, kerr.InvalidConfig) {
						err = suggestSetting(err, slices.Sorted(maps.Keys(configs)), newTopicSettingNames(ctx, adm, args[0]))
					}
					return fmt.Errorf("create topic %s: %w", args[0], err)
				}
				created := "created topic " + args[0]
				if r.NumPartitions > 0 { // the broker tells the number only to a user who may describe the topic's settings
					created += " with " + cli.Count(r.NumPartitions, "partition", "partitions")
				}
				fmt.Fprintln(cmd.OutOrStdout(), created)
				return nil
			})
		},
	}
	cmd.Flags().Int32VarP(&partitions, "partitions", "p", -1, "number of partitions (-1: the broker's default)")
	cmd.Flags().StringArrayVarP(&settings, "config", "c", nil, "topic config as key=value (repeatable)")
	return cmd
}

func topicList(conn *cli.ClientOptions) *cobra.Command {
	var internal bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List topics, with their sizes",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.WithAdmin(cmd, conn, func(ctx context.Context, adm *kadm.Client) error {
				topics, err := adm.ListTopicsWithInternal(ctx)
				if err != nil {
					return err
				}
				if !internal {
					topics.FilterInternal()
				}
				return printTopics(ctx, cmd, adm, topics)
			})
		},
	}
	cmd.Flags().BoolVar(&internal, "internal", false, "include internal topics")
	return cli.WithJSON(cmd)
}

func printTopics(ctx context.Context, cmd *cobra.Command, adm *kadm.Client, topics kadm.TopicDetails) error {
	sizes, reason := describeSizes(ctx, adm, nil)
	var rows []topicRow
	var totals []int64
	for _, t := range topics.Sorted() {
		size := sizes.ofTopic(t)
		totals = append(totals, size)
		rows = append(rows, topicRow{t.Topic, len(t.Partitions), topicID(t), size})
	}
	err := cli.PrintListing(cmd, "TOPIC\tPARTITIONS\tID\tSIZE", rows)
	noteUnknown(cmd, "size", "topic", totals, reason)
	return err
}

// topicID spells the ID as Kafka's tools do.
func topicID(t kadm.TopicDetail) string { return metadata.KafkaID([16]byte(t.ID)) }

type topicRow struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	ID         string `json:"id"`
	Bytes      int64  `json:"bytes"` // -1 if unknown
}

func (r topicRow) Cells() []string {
	return []string{r.Name, cli.Decimal(r.Partitions), r.ID, formatSize(r.Bytes)}
}

type topicDescription struct {
	Name       string           `json:"name"`
	ID         string           `json:"id"`
	Bytes      int64            `json:"bytes"` // -1 if unknown
	Partitions []partitionRow   `json:"partitions"`
	Configs    []topicConfigRow `json:"configs"`

	showsDefaults bool // in the text; the JSON always has them
}

// partitionRow has the offsets -1 unless the partition is online.
type partitionRow struct {
	Partition      int32  `json:"partition"`
	Leader         int32  `json:"leader"`
	LeaderEpoch    int32  `json:"leaderEpoch"`
	LogStartOffset int64  `json:"logStartOffset"`
	HighWatermark  int64  `json:"highWatermark"`
	Bytes          int64  `json:"bytes"` // -1 if unknown
	State          string `json:"state"`
	Lost           string `json:"lost,omitempty"` // what cannot be read until it is repaired or accepted
}

func (r partitionRow) Cells() []string {
	start, end := cli.Decimal(r.LogStartOffset), cli.Decimal(r.HighWatermark)
	if r.HighWatermark < 0 {
		start, end = "-", "-"
	}
	state := r.State
	if r.Lost != "" {
		state += " (lost: " + r.Lost + "; see weir recover)"
	}
	return []string{cli.Decimal(r.Partition), cli.Decimal(r.Leader), cli.Decimal(r.LeaderEpoch), start, end, state}
}

type topicConfigRow struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source"`
}

func (d *topicDescription) print(w io.Writer) error {
	fmt.Fprintf(w, "topic %s  id %s  partitions %d  size %s\n", d.Name, d.ID, len(d.Partitions), formatSize(d.Bytes))
	err := cli.PrintTable(w, "PARTITION\tLEADER\tLEADER EPOCH\tLOG START OFFSET\tHIGH WATERMARK\tSTATE", d.Partitions)
	hidden := 0
	for i, c := range d.Configs {
		if i == 0 {
			fmt.Fprintln(w)
		}
		if !d.showsDefaults && c.Source == "default_config" && !slices.Contains(alwaysDescribed, c.Name) {
			hidden++
			continue
		}
		fmt.Fprintf(w, "%s=%s (%s)\n", c.Name, cli.Printable(c.Value), c.Source)
	}
	if hidden > 0 {
		fmt.Fprintf(w, "--all adds %s\n", cli.Count(hidden, "default", "defaults"))
	}
	return err
}

// alwaysDescribed are the settings that decide which records a topic takes and how long it keeps them.
var alwaysDescribed = []string{"cleanup.policy", "max.message.bytes", "retention.bytes", "retention.ms"}

func topicDescribe(conn *cli.ClientOptions) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "describe TOPIC",
		Short: "Show a topic's partitions and configs",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.WithAdmin(cmd, conn, func(ctx context.Context, adm *kadm.Client) error {
				return describeTopic(ctx, cmd, adm, args[0], all)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "also print the settings that have their defaults, as --json does")
	return cmd
}

func describeTopic(ctx context.Context, cmd *cobra.Command, adm *kadm.Client, topic string, all bool) error {
	topics, err := adm.ListTopicsWithInternal(ctx, topic)
	if err != nil {
		return err
	}
	t := topics[topic]
	if t.Err != nil {
		return fmt.Errorf("describe topic %s: %w", topic, t.Err)
	}
	starts, err := adm.ListStartOffsets(ctx, topic)
	if err != nil && !partly(err) {
		return err
	}
	ends, err := adm.ListEndOffsets(ctx, topic)
	if err != nil && !partly(err) {
		return err
	}
	configs, err := adm.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return err
	}
	sizes, reason := describeSizes(ctx, adm, topics.TopicsSet())
	d := topicDescription{
		Name: t.Topic, ID: topicID(t), Bytes: sizes.ofTopic(t), Configs: []topicConfigRow{}, showsDefaults: all,
	}
	if reason != nil {
		noteUnknown(cmd, "size", "topic", []int64{d.Bytes}, reason)
	}
	for _, p := range t.Partitions.Sorted() {
		start, known := starts.Lookup(topic, p.Partition)
		end, knownEnd := ends.Lookup(topic, p.Partition)
		row := partitionRow{p.Partition, p.Leader, p.LeaderEpoch, -1, -1, sizes.ofPartition(p), "online", ""}
		switch {
		case p.Err != nil:
			row.State = "offline: " + explainOffline(p.Err).Error()
		case !known || !knownEnd:
			row.State = "offline"
		case start.Err != nil || end.Err != nil:
			row.State = explainOffline(cmp.Or(end.Err, start.Err)).Error()
		default:
			row.LogStartOffset, row.HighWatermark = start.Offset, end.Offset
		}
		d.Partitions = append(d.Partitions, row)
	}
	for _, r := range configs {
		for _, c := range r.Configs {
			d.addConfig(topicConfigRow{c.Key, c.MaybeValue(), strings.ToLower(c.Source.String())})
		}
	}
	return cli.PrintResult(cmd, d, d.print)
}

// addConfig adds a setting, or the loss that a broker reports as one.
func (d *topicDescription) addConfig(c topicConfigRow) {
	number, isLoss := strings.CutPrefix(c.Name, health.LossConfigPrefix)
	p, err := strconv.Atoi(number)
	if !isLoss || err != nil || p < 0 || p >= len(d.Partitions) {
		d.Configs = append(d.Configs, c)
		return
	}
	row := &d.Partitions[p]
	row.Lost = c.Value
	if row.State == "online" {
		row.State = "damaged"
	} else {
		row.State = "offline" // the loss says more than the error code
	}
}

// partly tells an answer that lacks some partitions, such as those that are offline, from none.
func partly(err error) bool {
	var some *kadm.ShardErrors
	return errors.As(err, &some)
}
