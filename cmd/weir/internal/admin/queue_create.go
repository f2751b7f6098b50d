package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// fifoSuffix ends the name of a FIFO queue in SQS, whose clients go by it.
const fifoSuffix = ".fifo"

func queueCreate(conn *cli.ClientOptions) *cobra.Command {
	var settings manage.QueueSettings
	cmd := &cobra.Command{
		Use: "create QUEUE...", Short: "Create queues for SQS, MNS and AMQP clients",
		Long: `Create queues, which SQS, MNS and AMQP clients can then use. A queue that exists with the same settings
stays as it is. One with other settings, or a Kafka topic of that name, is an error.`,
		Example: `  weir queue create jobs-dead
  weir queue create jobs --lease 2m --dead-letter jobs-dead --max-receives 5
  weir queue create payments.fifo --fifo`,
		Args: func(cmd *cobra.Command, names []string) error {
			if err := cobra.MinimumNArgs(1)(cmd, names); err != nil {
				return err
			}
			return checkNewQueues(names, settings)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&settings.FIFO, "fifo", false, "deliver the messages of each group in order; the name must end in .fifo")
	f.DurationVar(&settings.Lease, "lease", 30*time.Second,
		"how long a received message is hidden from other consumers (SQS's visibility timeout)")
	f.DurationVar(&settings.Delay, "delay", 0, "how long a new message waits before it can be received")
	f.DurationVar(&settings.TTL, "ttl", 0,
		"drop a message that is not accepted within this time (SQS's retention period; default: never)")
	f.StringVar(&settings.DeadLetter, "dead-letter", "", "existing `queue` that takes a message after --max-receives")
	f.Int32Var(&settings.MaxReceives, "max-receives", 0, "deliveries of a message before it becomes a dead letter")
	runUnhurried(cmd, conn, func(ctx context.Context, client *kgo.Client, names []string) error {
		for _, name := range names {
			request := manage.Request{Op: manage.CreateQueue, Name: name, Queue: settings}
			result, err := kafkaops.Manage[manage.Creation](ctx, client, request)
			if err != nil {
				return fmt.Errorf("create queue %.100s: %w", name, err)
			}
			format := "created queue %s\n"
			if !result.Created {
				format = "queue %s already exists with these settings\n"
			}
			if _, err := fmt.Fprintf(cmd.OutOrStdout(), format, cli.Printable(name)); err != nil {
				return err
			}
		}
		return nil
	})
	return cmd
}

// checkNewQueues refuses flags that contradict each other. The broker checks the limits of each.
func checkNewQueues(names []string, settings manage.QueueSettings) error {
	switch {
	case settings.Lease < time.Millisecond:
		return errors.New("--lease must be at least 1ms")
	case settings.MaxReceives < 0:
		return errors.New("--max-receives must be at least 1")
	case (settings.DeadLetter == "") != (settings.MaxReceives == 0):
		return errors.New("--dead-letter and --max-receives work only together; give both, with at least 1 receive")
	}
	for _, name := range names {
		switch suffixed := strings.HasSuffix(name, fifoSuffix); {
		case settings.FIFO && !suffixed:
			return fmt.Errorf("create queue %.100s: as in SQS, the name of a FIFO queue ends in %s; add that", name, fifoSuffix)
		case !settings.FIFO && suffixed:
			return fmt.Errorf("create queue %.100s: as in SQS, only a FIFO queue has a name that ends in %s; add --fifo",
				name, fifoSuffix)
		}
	}
	return nil
}
