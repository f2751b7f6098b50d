package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/clustersettings"
)

// suggestTopics makes a command name the nearest topic when it fails because one does not exist. named picks the
// topics from its arguments.
func suggestTopics(conn *cli.ClientOptions, named func(args []string) []string, cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
		// If the broker cannot be reached again, the first error is still the one to report.
		_ = cli.WithAdmin(cmd, conn, func(ctx context.Context, adm *kadm.Client) error {
			err = explainMissingTopic(ctx, adm, err, named(args)...)
			return nil
		})
		return err
	}
	return cmd
}

func firstArgument(args []string) []string { return args[:1] }

// explainMissingTopic rewords an error that is due to one of the topics not existing, and returns others as they are.
func explainMissingTopic(ctx context.Context, adm *kadm.Client, err error, topics ...string) error {
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	hint := missingTopicHint(ctx, adm, topics)
	if hint == "" { // the topic exists, and a partition does not
		return err
	}
	text := strings.TrimSuffix(err.Error(), ": "+kerr.UnknownTopicOrPartition.Description)
	if !strings.HasSuffix(text, "does not exist") { // the broker's own message may have said it
		text += ": no such topic"
	}
	return rewordedError{err, text + "; " + hint}
}

// rewordedError replaces the text of an error.
type rewordedError struct {
	cause error
	text  string
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.cause }

const seeTopicList = "see weir topic list"

// missingTopicHint says what to do about the first of the topics that does not exist, or returns "".
func missingTopicHint(ctx context.Context, adm *kadm.Client, topics []string) string {
	existing, err := adm.ListTopicsWithInternal(ctx)
	if err != nil {
		return ""
	}
	// The client's cache may add the missing topics that it has asked for.
	names := slices.DeleteFunc(existing.Names(), func(name string) bool { return !existing.Has(name) })
	for _, topic := range topics {
		if slices.Contains(names, topic) {
			continue
		}
		if near := cli.Suggest(topic, names); near != "" {
			return "did you mean " + near + "?"
		}
		return seeTopicList
	}
	return ""
}

// noteMissingTopic warns before a record creates a topic, whose name may be mistyped.
func noteMissingTopic(ctx context.Context, cmd *cobra.Command, adm *kadm.Client, topic string) {
	described, err := adm.ListTopicsWithInternal(ctx, topic)
	if err != nil || !errors.Is(described[topic].Err, kerr.UnknownTopicOrPartition) {
		return
	}
	note := "note: topic " + cli.Printable(topic) + " does not exist, so the broker creates it if that is allowed"
	if hint := missingTopicHint(ctx, adm, []string{topic}); hint != "" && hint != seeTopicList {
		note += "; " + hint
	}
	cmd.PrintErrln(note)
}

// suggestSetting adds to a broker's refusal the known setting that is nearest to the one that it quotes.
func suggestSetting(refusal error, given, known []string) error {
	for _, name := range given {
		if slices.Contains(known, name) || !strings.Contains(refusal.Error(), strconv.Quote(name)) {
			continue
		}
		if near := cli.Suggest(name, known); near != "" {
			return fmt.Errorf("%w; did you mean %s?", refusal, near)
		}
	}
	return refusal
}

// checkResets refuses a mistyped name in --reset. The broker would accept it, and leave the intended setting in force.
// known is empty if the broker does not tell the names.
func checkResets(resets, known []string, seeAlso string) error {
	for _, name := range resets {
		if len(known) == 0 || slices.Contains(known, name) {
			continue
		}
		hint := "see " + seeAlso
		if near := cli.Suggest(name, known); near != "" {
			hint = "did you mean " + near + "?"
		}
		return fmt.Errorf("--reset %s is not a known setting; %s", cli.Printable(name), hint)
	}
	return nil
}

func changedSettings(changes []kadm.AlterConfig) (names []string) {
	for _, change := range changes {
		names = append(names, change.Name)
	}
	slices.Sort(names)
	return names
}

// topicSettingNames returns the settings of a topic, or nil if the broker does not tell them.
func topicSettingNames(ctx context.Context, adm *kadm.Client, topic string) (names []string) {
	resources, _ := adm.DescribeTopicConfigs(ctx, topic) // they serve only a suggestion
	for _, resource := range resources {
		for _, config := range resource.Configs {
			names = append(names, config.Key)
		}
	}
	return names
}

// newTopicSettingNames is topicSettingNames for a topic that does not exist yet. A dry run of its creation lists them.
func newTopicSettingNames(ctx context.Context, adm *kadm.Client, topic string) []string {
	results, _ := adm.ValidateCreateTopics(ctx, -1, -1, nil, topic) // they serve only a suggestion
	return slices.Collect(maps.Keys(results[topic].Configs))
}

// explainBrokerSetting is suggestSetting for the brokers' settings, which a user may also know by their server flags.
func explainBrokerSetting(refusal error, given []string) error {
	for _, setting := range clustersettings.Table {
		if slices.Contains(given, setting.Flag) && strings.Contains(refusal.Error(), strconv.Quote(setting.Flag)) {
			return fmt.Errorf("%w; did you mean %s?", refusal, setting.Name)
		}
	}
	return suggestSetting(refusal, given, alterableSettingNames())
}

func alterableSettingNames() (names []string) {
	for _, setting := range clustersettings.Table {
		names = append(names, setting.Name)
	}
	for _, alias := range clustersettings.Aliases {
		names = append(names, alias.Name)
	}
	return names
}

// brokerSettingNames adds the settings that a broker only reports to those that it can alter.
func brokerSettingNames(ctx context.Context, adm *kadm.Client) []string {
	names := alterableSettingNames()
	configs, _ := describeAnyBroker(ctx, adm) // the names that can be altered are known without them
	for _, config := range configs {
		names = append(names, config.Key)
	}
	return names
}
