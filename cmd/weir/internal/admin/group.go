package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

func groupCommand() *cobra.Command {
	var conn cli.ClientOptions
	cmd := &cobra.Command{Use: "group", Short: "List, describe, reset and delete consumer, share and streams groups"}
	conn.Flags(cmd)
	cmd.AddCommand(
		groupReset(&conn),
		cli.WithJSON(&cobra.Command{
			Use: "list", Short: "List consumer, share, streams and RocketMQ groups, with their lag", Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error { return cli.WithClient(cmd, &conn, groupList(cmd)) },
		}),
		cli.WithJSON(&cobra.Command{
			Use: "describe GROUP", Short: "Show a group's members, offsets and lag", Args: cobra.ExactArgs(1),
			RunE: func(cmd *cobra.Command, args []string) error {
				return cli.WithClient(cmd, &conn, groupDescribe(cmd, args[0]))
			},
		}),
		groupDeleteCommand(&conn))
	return cmd
}

func groupList(cmd *cobra.Command) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error {
		groups, err := kadm.NewClient(client).ListGroups(ctx)
		if err != nil {
			return err
		}
		grpc, err := readPages[manage.ListedGroup](ctx, client, manage.Request{Op: manage.ListGroups})
		// Apache Kafka refuses this, and its groups are still listed.
		refusal, isRefusal := errors.AsType[*manage.Error](err)
		if err != nil && (!isRefusal || refusal.Code != manage.NeedsUpgrade) {
			grpc.Warnings = append(grpc.Warnings, "RocketMQ's gRPC groups are not listed: "+cli.Printable(err.Error()))
		}
		grpcGroups := map[string]bool{}
		for _, g := range grpc.Rows {
			grpcGroups[g.Name] = true
			if groups[g.Name].ProtocolType == "" { // a reset leaves such a Kafka group behind
				groups[g.Name] = kadm.ListedGroup{Group: g.Name, State: "Unknown", ProtocolType: "rocketmq-grpc"}
			}
		}
		names := groups.Groups()
		lags, reason := kafkaops.TotalLags(ctx, client, names, grpcGroups)
		rows := make([]groupRow, len(names))
		for i, name := range names {
			rows[i] = groupRow{name, groups[name].State, groups[name].ProtocolType, lags[i]}
		}
		err = cli.PrintListing(cmd, "GROUP\tSTATE\tPROTOCOL TYPE\tLAG", rows)
		if err != nil {
			return err
		}
		noteUnknown(cmd, "lag", "group", lags, reason)
		return incomplete(grpc.Warnings)
	}
}

// noteUnknown says why some figures of a listing are missing. Those are negative.
func noteUnknown(cmd *cobra.Command, figure, kind string, figures []int64, reason error) {
	unknown := 0
	for _, n := range figures {
		if n < 0 {
			unknown++
		}
	}
	if unknown == 0 {
		return
	}
	why := "see weir " + kind + " describe"
	if reason != nil {
		why = cli.Printable(reason.Error())
	}
	cmd.PrintErrf("note: the %s of %s is unknown: %s\n", figure, cli.Count(unknown, kind, kind+"s"), why)
}

type groupRow struct {
	Name         string `json:"name"`
	State        string `json:"state"`
	ProtocolType string `json:"protocolType"`
	Lag          int64  `json:"lag"` // -1 if unknown
}

func (r groupRow) Cells() []string {
	return []string{r.Name, dash(r.State), dash(r.ProtocolType), formatLag(r.Lag)}
}

func formatLag(lag int64) string {
	if lag < 0 {
		return "-"
	}
	return cli.Decimal(lag)
}

func groupDescribe(cmd *cobra.Command, name string) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error {
		g, err := kafkaops.DescribeGroup(ctx, client, name)
		if err != nil {
			return fmt.Errorf("describe group %s: %w", cli.Printable(name), err)
		}
		return printGroup(cmd, g, g.OldestUnread(ctx, client))
	}
}

type groupDescription struct {
	Name     string   `json:"name"`
	State    string   `json:"state"`
	Protocol string   `json:"protocol"`
	Members  int      `json:"members"`
	Lag      int64    `json:"lag"` // -1 if unknown
	Offsets  []lagRow `json:"offsets"`
}

type lagRow struct {
	kafkaops.Lag
	Host         string    `json:"host,omitempty"` // of each member, separated by commas
	OldestUnread time.Time `json:"oldestUnread,omitzero"`
}

func (r lagRow) Cells() []string {
	age := "-"
	if !r.OldestUnread.IsZero() {
		age = max(0, time.Since(r.OldestUnread)).Round(time.Second).String()
	}
	return []string{
		r.Topic, cli.Decimal(r.Partition), cli.Decimal(r.Committed), cli.Decimal(r.HighWatermark),
		cli.Decimal(r.Lag.Lag), dash(r.Member), dash(r.Host), age,
	}
}

// lagRows adds the hosts and the times to a group's offsets.
func lagRows(g *kafkaops.Group, oldestUnread []time.Time) []lagRow {
	type partition struct {
		topic string
		index int32
	}
	hosts := map[partition][]string{}
	for _, m := range g.Members {
		m.Assignment.Each(func(topic string, index int32) {
			id := partition{topic, index}
			hosts[id] = append(hosts[id], strings.TrimPrefix(m.Host, "/"))
		})
	}
	rows := make([]lagRow, len(g.Offsets))
	for i, l := range g.Offsets {
		rows[i] = lagRow{l, strings.Join(hosts[partition{l.Topic, l.Partition}], ","), oldestUnread[i].UTC()}
	}
	return rows
}

func printGroup(cmd *cobra.Command, g *kafkaops.Group, oldestUnread []time.Time) error {
	d := groupDescription{g.Name, g.State, g.Protocol, len(g.Members), g.TotalLag(), lagRows(g, oldestUnread)}
	return cli.PrintResult(cmd, d, func(w io.Writer) error {
		if g.Type == kafkaops.TypeShare {
			_, _ = fmt.Fprintf(w, "share group %s  state %s  members %d  lag %s\n",
				cli.Printable(d.Name), d.State, d.Members, formatLag(d.Lag))
			return cli.PrintTable(w, "TOPIC\tPARTITION\tSTART OFFSET\tHIGH WATERMARK\tLAG\tMEMBERS\tHOSTS\tAGE", d.Offsets)
		}
		_, _ = fmt.Fprintf(w, "group %s  state %s  protocol %s  members %d  lag %s\n",
			cli.Printable(d.Name), d.State, dash(cli.Printable(d.Protocol)), d.Members, formatLag(d.Lag))
		return cli.PrintTable(w, "TOPIC\tPARTITION\tCOMMITTED\tHIGH WATERMARK\tLAG\tMEMBER\tHOST\tAGE", d.Offsets)
	})
}

func groupDelete(cmd *cobra.Command, names []string) func(context.Context, *kadm.Client) error {
	return func(ctx context.Context, adm *kadm.Client) error {
		answers, err := adm.DeleteGroups(ctx, names...)
		if err != nil {
			return err
		}
		for _, r := range answers.Sorted() {
			if r.Err != nil {
				return fmt.Errorf("delete group %s: %w", cli.Printable(r.Group), r.Err)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "deleted group %s\n", cli.Printable(r.Group))
		}
		return nil
	}
}
