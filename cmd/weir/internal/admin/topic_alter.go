package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

func topicAlter(conn *cli.ClientOptions) *cobra.Command {
	var settings, resets []string
	var partitions int
	cmd := &cobra.Command{
		Use:     "alter TOPIC",
		Short:   "Change a topic's settings or add partitions",
		Example: "  weir topic alter orders --config retention.ms=7d --reset retention.bytes",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			changes, err := parseConfigChanges(settings, resets)
			if err != nil {
				return err
			}
			return cli.WithAdmin(cmd, conn, func(ctx context.Context, adm *kadm.Client) error {
				var err error
				if len(resets) > 0 {
					err = checkResets(resets, topicSettingNames(ctx, adm, args[0]), "weir topic describe --all")
				}
				if err == nil && len(changes) > 0 {
					err = alterTopicConfigs(ctx, adm, args[0], changes)
				}
				if err == nil && cmd.Flags().Changed("partitions") {
					err = growTopic(ctx, adm, args[0], partitions)
				}
				if err != nil {
					return fmt.Errorf("alter topic %s: %w", args[0], err)
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "altered topic %s\n", args[0])
				return err
			})
		},
	}
	cmd.Flags().StringArrayVarP(&settings, "config", "c", nil, "topic config as key=value (repeatable)")
	cmd.Flags().StringArrayVar(&resets, "reset", nil, "topic setting to return to its default, may be repeated")
	cmd.Flags().IntVarP(&partitions, "partitions", "p", 0, "raise the number of partitions to this; keys map anew")
	cmd.MarkFlagsOneRequired("config", "reset", "partitions")
	return cmd
}

func alterTopicConfigs(ctx context.Context, adm *kadm.Client, topic string, changes []kadm.AlterConfig) error {
	results, err := adm.AlterTopicConfigs(ctx, changes, topic)
	for _, r := range results {
		err = cmp.Or(err, cli.KafkaError(r.Err, r.ErrMessage))
	}
	if errors.Is(err, kerr.InvalidConfig) {
		return suggestSetting(err, changedSettings(changes), topicSettingNames(ctx, adm, topic))
	}
	return err
}

func growTopic(ctx context.Context, adm *kadm.Client, topic string, partitions int) error {
	if partitions < 1 || partitions > math.MaxInt32 {
		return fmt.Errorf("--partitions %d: must be above the current number", partitions)
	}
	results, err := adm.UpdatePartitions(ctx, partitions, topic)
	return cmp.Or(err, cli.KafkaError(results[topic].Err, results[topic].ErrMessage))
}

// parseConfigChanges reads the values of --config and --reset flags.
func parseConfigChanges(settings, resets []string) (changes []kadm.AlterConfig, err error) {
	configs, err := parseTopicSettings(settings)
	for name, value := range configs {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: value})
	}
	for _, name := range resets {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
	}
	return changes, err
}

// parseTopicSettings reads the values of --config flags, and converts units such as 7d and 1GiB.
func parseTopicSettings(settings []string) (map[string]*string, error) {
	configs := map[string]*string{}
	for _, s := range settings {
		key, value, ok := strings.Cut(s, "=")
		if !ok {
			return nil, fmt.Errorf("--config %q: expected key=value", s)
		}
		value = kafkaops.SettingValue(key, value)
		configs[key] = &value
	}
	return configs, nil
}
