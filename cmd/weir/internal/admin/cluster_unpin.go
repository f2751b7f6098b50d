package admin

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func clusterUnpinCommand() *cobra.Command {
	var target cli.AdminTarget
	cmd := &cobra.Command{
		Use: "unpin TOPIC [PARTITION...]", Short: "Let the balancer move partitions that an operator placed",
		Long: `weir topic move and Kafka's reassignment tools pin a partition to its new broker. This command
removes the pins of the given partitions, or of the whole topic. weir cluster explain lists pins.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			partitions, err := parsePartitions(args[1:])
			if err != nil {
				return err
			}
			changed, err := unpin(target, args[0], partitions)
			if err != nil {
				return fmt.Errorf("unpin: %w", err)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "unpinned %s of %s\n",
				cli.Count(changed, "partition", "partitions"), args[0])
			return err
		},
	}
	target.Flags(cmd.Flags(), cli.DefaultClusterAddr)
	return cmd
}

func unpin(target cli.AdminTarget, topic string, partitions []int32) (changed int32, _ error) {
	if why := metadata.ValidTopicName(topic); why != "" {
		return 0, errors.New(why)
	}
	command := metadata.EncodeCommand(metadata.NewCommand(&metadatapb.SetPins{Topic: topic, Partitions: partitions}))
	response, err := callLeader(target, api.Propose, api.ProposeRequest{Command: command}.Encode())
	if err != nil {
		return 0, err
	}
	result, err := api.DecodeResult(response)
	if err == nil && result.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE {
		err = errors.New(result.GetDetail())
	}
	return result.GetPins().GetChanged(), err
}
