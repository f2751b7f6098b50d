package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/clustersettings"
)

func configCommand() *cobra.Command {
	var conn cli.ClientOptions
	cmd := &cobra.Command{Use: "config", Short: "Show and change the settings that all brokers share"}
	conn.Flags(cmd)
	cmd.AddCommand(cli.WithJSON(configDescribe(&conn)), configAlter(&conn))
	return cmd
}

type brokerConfigRow struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source"` // dynamic, flag or default
	Flag   string `json:"flag"`
}

func (r brokerConfigRow) Cells() []string { return []string{r.Name, r.Value, r.Source, r.Flag} }

func configDescribe(conn *cli.ClientOptions) *cobra.Command {
	return &cobra.Command{
		Use: "describe", Short: "Show each setting with its value, the source of that, and its server flag",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.WithAdmin(cmd, conn, func(ctx context.Context, adm *kadm.Client) error {
				configs, err := describeAnyBroker(ctx, adm)
				if err != nil {
					return fmt.Errorf("describe the broker settings: %w", err)
				}
				return cli.PrintListing(cmd, "NAME\tVALUE\tSOURCE\tFLAG", brokerConfigRows(configs))
			})
		},
	}
}

// describeAnyBroker returns the effective settings, which only the description of a single broker has.
func describeAnyBroker(ctx context.Context, adm *kadm.Client) ([]kadm.Config, error) {
	brokers, err := adm.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return nil, cmp.Or(err, errors.New("no broker is running"))
	}
	resources, err := adm.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil || len(resources) == 0 {
		return nil, err
	}
	return resources[0].Configs, cli.KafkaError(resources[0].Err, resources[0].ErrMessage)
}

var configSources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicDefaultBrokerConfig: "dynamic", kmsg.ConfigSourceStaticBrokerConfig: "flag",
}

// brokerConfigRows keeps the settings that have a flag, and the others if they are set.
func brokerConfigRows(configs []kadm.Config) (rows []brokerConfigRow) {
	for _, c := range configs {
		row := brokerConfigRow{Name: c.Key, Value: c.MaybeValue(), Source: cmp.Or(configSources[c.Source], "default")}
		if id, known := clustersettings.Find(c.Key); known && clustersettings.Table[id].Name == c.Key {
			row.Flag = "--" + clustersettings.Table[id].Flag
		}
		set := slices.ContainsFunc(c.Synonyms, func(s kadm.ConfigSynonym) bool {
			return s.Key == c.Key && s.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
		})
		if row.Flag != "" || set {
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, func(a, b brokerConfigRow) int { return strings.Compare(a.Name, b.Name) })
	return rows
}

func configAlter(conn *cli.ClientOptions) *cobra.Command {
	var settings, resets []string
	cmd := &cobra.Command{
		Use:     "alter",
		Short:   "Change settings on all brokers without a restart; they then take precedence over the server flags",
		Example: "  weir config alter --config transaction.max.timeout.ms=1h --reset message.max.bytes",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			changes, err := parseConfigChanges(settings, resets)
			if err != nil {
				return err
			}
			return cli.WithAdmin(cmd, conn, func(ctx context.Context, adm *kadm.Client) error {
				if len(resets) > 0 {
					if err := checkResets(resets, brokerSettingNames(ctx, adm), "weir config describe"); err != nil {
						return fmt.Errorf("alter the broker settings: %w", err)
					}
				}
				results, err := adm.AlterBrokerConfigs(ctx, changes)
				for _, r := range results {
					err = cmp.Or(err, cli.KafkaError(r.Err, r.ErrMessage))
				}
				if err != nil {
					return fmt.Errorf("alter the broker settings: %w", explainBrokerSetting(err, changedSettings(changes)))
				}
				_, err = fmt.Fprintln(cmd.OutOrStdout(), "altered the broker settings")
				return err
			})
		},
	}
	cmd.Flags().StringArrayVarP(&settings, "config", "c", nil, "broker setting as key=value (repeatable)")
	cmd.Flags().StringArrayVar(&resets, "reset", nil, "broker setting to return to its flag or default (repeatable)")
	cmd.MarkFlagsOneRequired("config", "reset")
	return cmd
}
