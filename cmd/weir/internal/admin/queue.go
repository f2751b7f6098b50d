package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

func queueCommand() *cobra.Command {
	return manageGroup("queue", "Create, list and purge queues, and move dead letters back",
		queueCreate, queueList, queuePurge, queueRedrive)
}

func queueList(conn *cli.ClientOptions) *cobra.Command {
	return listCommand(conn, &manage.Request{Op: manage.ListQueues}, "List queues and RocketMQ's dead-letter topics",
		"QUEUE\tTYPE\tVISIBLE\tIN FLIGHT\tDELAYED\tDEAD LETTERS", func(q manage.Queue) cells {
			return cells{
				q.Queue, q.Type, ifKnown(q.Visible, cli.Decimal), ifKnown(q.InFlight, cli.Decimal),
				ifKnown(q.Delayed, cli.Decimal), q.DeadLetter,
			}
		})
}

func queuePurge(conn *cli.ClientOptions) *cobra.Command {
	return changeCommand(conn, &manage.Request{Op: manage.Purge}, "purged", &cobra.Command{
		Use: "purge QUEUE...", Short: "Delete all messages of queues, including those delayed or in flight",
	})
}

func queueRedrive(conn *cli.ClientOptions) *cobra.Command {
	r := manage.Request{Op: manage.Redrive}
	cmd := cli.WithJSON(&cobra.Command{
		Use: "redrive QUEUE", Short: "Move the dead letters in a queue back to their sources", Args: cobra.ExactArgs(1),
		Example: "  weir queue redrive jobs-dead --limit 10\n  weir queue redrive %DLQ%billing",
	})
	cmd.Flags().StringVar(&r.To, "to", "", "move every message to this `queue` instead")
	cmd.Flags().IntVar(&r.Limit, "limit", 0, "most messages to move; 0 moves all")
	runUnhurried(cmd, conn, func(ctx context.Context, client *kgo.Client, args []string) error {
		r.Name = args[0]
		all, err := redrive(ctx, client, r)
		if err != nil && all.Moved > 0 {
			err = fmt.Errorf("%w; at least %s moved, and repeating the command moves the rest", err,
				cli.Count(all.Moved, "message has", "messages have"))
		}
		if err != nil {
			return fmt.Errorf("redrive queue %.100s: %w", r.Name, err)
		}
		err = cli.PrintResult(cmd, all, func(w io.Writer) error {
			_, err := fmt.Fprintf(w, "moved %d  remaining %s\n", all.Moved, dash(ifKnown(all.Remaining, cli.Decimal)))
			return err
		})
		if all.Refusal != "" {
			return fmt.Errorf("redrive queue %.100s: %s (--to)", r.Name, all.Refusal)
		}
		return err
	})
	return cmd
}

// redrive takes all steps, and sums their outcomes.
func redrive(ctx context.Context, client *kgo.Client, r manage.Request) (all manage.Redriven, _ error) {
	for {
		step, err := kafkaops.Manage[manage.Redriven](ctx, client, r)
		all.Moved += step.Moved
		all.Refusal = cmp.Or(all.Refusal, step.Refusal)
		all.Remaining = step.Remaining
		if err != nil || len(step.Ends) == 0 {
			return all, err
		}
		r.Ends = step.Ends
		r.Limit = max(0, r.Limit-step.Moved)
	}
}

func exchangeCommand() *cobra.Command {
	return manageGroup("exchange", "List exchanges and their bindings", exchangeList, exchangeBindings)
}

func exchangeList(conn *cli.ClientOptions) *cobra.Command {
	return listCommand(conn, &manage.Request{Op: manage.ListExchanges}, "List AMQP exchanges and MNS topics",
		"EXCHANGE\tTYPE\tBINDINGS\tAUTO-DELETE\tINTERNAL", func(x manage.Exchange) cells {
			return cells{
				x.Exchange, x.Type, cli.Decimal(x.Bindings), strconv.FormatBool(x.AutoDelete), strconv.FormatBool(x.Internal),
			}
		})
}

func exchangeBindings(conn *cli.ClientOptions) *cobra.Command {
	r := &manage.Request{Op: manage.ListBindings}
	cmd := listCommand(conn, r, "List AMQP bindings and MNS subscriptions",
		"EXCHANGE\tDESTINATION\tKIND\tROUTING KEY\tSUBSCRIPTION", func(b manage.Binding) cells {
			return cells{b.Exchange, b.Destination, b.Kind, cmp.Or(b.RoutingKey, b.Arguments), b.Subscription}
		})
	cmd.Use, cmd.Args = "bindings [EXCHANGE]", cobra.MaximumNArgs(1)
	cmd.PreRun = func(_ *cobra.Command, args []string) { r.Name = cmp.Or(args...) }
	return cmd
}

func vhostCommand() *cobra.Command {
	return manageGroup("vhost", "List, create and delete AMQP virtual hosts", vhostList, vhostCreate, vhostDelete)
}

func vhostList(conn *cli.ClientOptions) *cobra.Command {
	return listCommand(conn, &manage.Request{Op: manage.ListVHosts}, "List virtual hosts with their prefixes",
		"VHOST\tPREFIX", func(v manage.VHost) cells { return cells{v.VHost, v.Prefix} })
}

func vhostCreate(conn *cli.ClientOptions) *cobra.Command {
	return changeCommand(conn, &manage.Request{Op: manage.CreateVHost}, "created", &cobra.Command{
		Use: "create VHOST...", Short: "Create virtual hosts, unless they exist",
	})
}

func vhostDelete(conn *cli.ClientOptions) *cobra.Command {
	return changeCommand(conn, &manage.Request{Op: manage.DeleteVHost}, "deleted", &cobra.Command{
		Use: "delete VHOST...", Short: "Delete virtual hosts with their exchanges, queues and messages",
	})
}
