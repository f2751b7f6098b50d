package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/elastic/balance"
	"github.com/weirmq/weir/controller/elastic/scale"
)

func clusterExplainCommand() *cobra.Command {
	var target cli.AdminTarget
	var asJSON bool
	var last uint
	cmd := &cobra.Command{
		Use: "explain [TOPIC [PARTITION]]", Short: "Show each broker's load and the reason for each partition move",
		Long: `Show what the balancer and the autoscaler are doing: each broker's load, pinned partitions, and recent
moves and scaling decisions with their reasons. A topic or partition limits the pins and moves shown.

The history is that of the current controller leader since it started, up to 10,000 moves.`,
		Args: cobra.MaximumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			partitions, err := parsePartitions(args[min(1, len(args)):])
			if err != nil {
				return err
			}
			response, err := callLeader(target, api.Explain, nil)
			if err != nil {
				return fmt.Errorf("explain: %w", err)
			}
			var e node.Explanation
			if err := json.Unmarshal(response, &e); err != nil {
				return fmt.Errorf("decode the controller's response: %w", err)
			}
			if len(args) > 0 {
				keepOnly(&e.Balancer, args[0], partitions)
			}
			if !asJSON {
				return printExplanation(cmd.OutOrStdout(), &e, int(min(last, 1<<30)))
			}
			enc := json.NewEncoder(cmd.OutOrStdout())
			enc.SetIndent("", "  ")
			return enc.Encode(e)
		},
	}
	target.Flags(cmd.Flags(), cli.DefaultClusterAddr)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON, with the whole history")
	cmd.Flags().UintVar(&last, "last", 50, "how many of the latest moves, pins and scaling decisions to list")
	return cmd
}

func parsePartitions(args []string) (partitions []int32, _ error) {
	for _, arg := range args {
		n, err := strconv.ParseInt(arg, 10, 32)
		if err != nil || n < 0 {
			return nil, errors.New("invalid partition number " + strconv.Quote(arg))
		}
		partitions = append(partitions, int32(n))
	}
	return partitions, nil
}

// keepOnly drops the pins and moves of other topics, and of other partitions if any are given.
func keepOnly(s *balance.Status, topic string, partitions []int32) {
	other := func(name string, partition int32) bool {
		return name != topic || len(partitions) > 0 && !slices.Contains(partitions, partition)
	}
	s.Pins = slices.DeleteFunc(s.Pins, func(p balance.Pin) bool { return other(p.Topic, p.Partition) })
	s.Moves = slices.DeleteFunc(s.Moves, func(m balance.MoveRecord) bool { return other(m.Topic, m.Partition) })
}

func printExplanation(out io.Writer, e *node.Explanation, last int) error {
	var text strings.Builder
	fmt.Fprintf(&text, "balancer: %s\n", e.Balancer.State)
	fmt.Fprintf(&text, "autoscaler: %s\n", cmp.Or(e.Autoscaler.Summary, "off"))
	if e.Balancer.Connections != "" {
		fmt.Fprintf(&text, "connections: %s\n", e.Balancer.Connections)
	}
	if e.Autoscaler.Error != "" {
		fmt.Fprintf(&text, "fleet provider error: %q\n", e.Autoscaler.Error)
	}
	brokers := e.Balancer.Brokers
	writeLast(&text, "BROKER\tRACK\tPARTITIONS\tIN\tOUT\tREQUESTS\tUTILISATION\tCONNECTIONS", brokers, len(brokers),
		brokerLoadRow)
	writeLast(&text, "PINNED\tTO BROKER", e.Balancer.Pins, last, func(p balance.Pin) string {
		return fmt.Sprintf("%s-%d\t%d", p.Topic, p.Partition, p.Broker)
	})
	writeLast(&text, "TIME\tSCALING\tREASON", e.Autoscaler.Events, last, func(x scale.Event) string {
		return fmt.Sprintf("%s\t%s\t%s", x.Time.Local().Format(time.DateTime), x.Action, x.Reason)
	})
	writeLast(&text, "TIME\tPARTITION\tFROM\tTO\tREASON", e.Balancer.Moves, last, func(m balance.MoveRecord) string {
		return fmt.Sprintf("%s\t%s-%d\t%d\t%d\t%s", m.Time.Local().Format(time.DateTime), cmp.Or(m.Topic, "(deleted)"),
			m.Partition, m.From, m.To, m.Reason)
	})
	if len(e.Balancer.Moves) == 0 {
		fmt.Fprintf(&text, "\nno moves recorded by controller %d, the leader\n", e.Leader)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, err := io.WriteString(w, text.String())
	return errors.Join(err, w.Flush())
}

func brokerLoadRow(b balance.BrokerStatus) string {
	utilisation := fmt.Sprintf("%.0f%% of %s", 100*b.Utilization, balance.FormatRate(b.Capacity))
	if b.Capacity == 0 {
		utilisation = "unknown"
	}
	if b.Draining {
		utilisation += ", draining"
	}
	return fmt.Sprintf("%d\t%s\t%d\t%s\t%s\t%.0f/s\t%s\t%d", b.ID, cmp.Or(b.Rack, "-"), b.Partitions,
		balance.FormatRate(b.BytesIn), balance.FormatRate(b.BytesOut), b.Requests, utilisation, b.Connections)
}

// writeLast writes a table of the last n items, or nothing if there are none.
func writeLast[T any](text *strings.Builder, header string, items []T, n int, row func(T) string) {
	if len(items) == 0 {
		return
	}
	omitted := max(0, len(items)-n)
	fmt.Fprintf(text, "\n%s\n", header)
	for _, item := range items[omitted:] {
		fmt.Fprintln(text, row(item))
	}
	if omitted > 0 {
		fmt.Fprintf(text, "%d more not shown; use --last or --json\n", omitted)
	}
}
