package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
)

func topicAlter(addr *string) *cobra.Command {
	var settings, resets []string
	cmd := &cobra.Command{
		Use:     "alter TOPIC",
		Short:   "Change a topic's settings",
		Example: "  weir topic alter orders --config retention.ms=86400000 --reset retention.bytes",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			configs, err := parseTopicSettings(settings)
			if err != nil {
				return err
			}
			var changes []kadm.AlterConfig
			for name, value := range configs {
				changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: value})
			}
			for _, name := range resets {
				changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
			}
			return withAdmin(cmd, *addr, func(ctx context.Context, adm *kadm.Client) error {
				results, err := adm.AlterTopicConfigs(ctx, changes, args[0])
				for _, r := range results {
					if r.Err != nil {
						err = fmt.Errorf("%w: %s", r.Err, r.ErrMessage)
					}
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
	cmd.MarkFlagsOneRequired("config", "reset")
	return cmd
}

// parseTopicSettings reads the values of --config flags.
func parseTopicSettings(settings []string) (map[string]*string, error) {
	configs := map[string]*string{}
	for _, s := range settings {
		key, value, ok := strings.Cut(s, "=")
		if !ok {
			return nil, fmt.Errorf("--config %q: expected key=value", s)
		}
		configs[key] = &value
	}
	return configs, nil
}
