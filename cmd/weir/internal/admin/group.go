package admin

import (
	"context"
	"errors"
	"fmt"
	"io"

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
			Use: "list", Short: "List consumer, share, streams and RocketMQ groups", Args: cobra.NoArgs,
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
		for _, g := range grpc.Rows {
			if groups[g.Name].ProtocolType == "" { // a reset leaves such a Kafka group behind
				groups[g.Name] = kadm.ListedGroup{Group: g.Name, State: "Unknown", ProtocolType: "rocketmq-grpc"}
			}
		}
		var rows []groupRow
		for _, g := range groups.Sorted() {
			rows = append(rows, groupRow{g.Group, g.State, g.ProtocolType})
		}
		if err := cli.PrintListing(cmd, "GROUP\tSTATE\tPROTOCOL TYPE", rows); err != nil {
			return err
		}
		return incomplete(grpc.Warnings)
	}
}

type groupRow struct {
	Name         string `json:"name"`
	State        string `json:"state"`
	ProtocolType string `json:"protocolType"`
}

func (r groupRow) Cells() []string { return []string{r.Name, r.State, r.ProtocolType} }

func groupDescribe(cmd *cobra.Command, name string) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error {
		g, err := kafkaops.DescribeGroup(ctx, client, name)
		if err != nil {
			return fmt.Errorf("describe group %s: %w", cli.Printable(name), err)
		}
		return printGroup(cmd, g)
	}
}

type groupDescription struct {
	Name     string   `json:"name"`
	State    string   `json:"state"`
	Protocol string   `json:"protocol"`
	Members  int      `json:"members"`
	Offsets  []lagRow `json:"offsets"`
}

type lagRow kafkaops.Lag

func (r lagRow) Cells() []string {
	return []string{
		r.Topic, cli.Decimal(r.Partition), cli.Decimal(r.Committed), cli.Decimal(r.HighWatermark), cli.Decimal(r.Lag),
		dash(r.Member),
	}
}

func printGroup(cmd *cobra.Command, g *kafkaops.Group) error {
	d := groupDescription{g.Name, g.State, g.Protocol, len(g.Members), []lagRow{}}
	for _, l := range g.Offsets {
		d.Offsets = append(d.Offsets, lagRow(l))
	}
	return cli.PrintResult(cmd, d, func(w io.Writer) error {
		if g.Type == kafkaops.TypeShare {
			_, _ = fmt.Fprintf(w, "share group %s  state %s  members %d\n", cli.Printable(d.Name), d.State, d.Members)
			return cli.PrintTable(w, "TOPIC\tPARTITION\tSTART OFFSET\tHIGH WATERMARK\tLAG\tMEMBERS", d.Offsets)
		}
		fmt.Fprintf(w, "group %s  state %s  protocol %s  members %d\n",
			cli.Printable(d.Name), d.State, dash(cli.Printable(d.Protocol)), d.Members)
		return cli.PrintTable(w, "TOPIC\tPARTITION\tCOMMITTED\tHIGH WATERMARK\tLAG\tMEMBER", d.Offsets)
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
