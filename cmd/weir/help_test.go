package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestHelpNamesTheProtocolsAndGroupsTheCommands(t *testing.T) {
	help := newCLI(t).Run("--help")
	introduction, _, _ := strings.Cut(help, "\n\n")
	for _, protocol := range []string{"Kafka", "MQTT", "AMQP", "SQS", "RocketMQ"} {
		require.Contains(t, introduction, protocol)
	}
	_, additional, _ := strings.Cut(help, "Additional Commands:")
	require.Equal(t, []string{"completion", "help", "version"}, clitest.Submatches(`(?m)^  (\w+) `, additional),
		"add the others to commandGroups")
}

func TestAMistypedFlagOrCommandGetsASuggestion(t *testing.T) {
	for _, c := range []struct{ line, want string }{
		{"server --mqtt :1883", "unknown flag: --mqtt; did you mean --mqtt-listen?"},
		{"server --amqp :5672", "did you mean --amqp-listen?"},
		{"server --acl", "did you mean --acls?"},
		{"server --retension 1d", "did you mean --retention?"},
		{"server --bucket b", "did you mean --objstore-config?"},
		{"server -listen :9092", "did you mean --listen?"},
		{"server --xyzzy", "see weir server --help-all"},
		{"server -gossip-key=hunter2", "did you mean --gossip-key?"},
		{"topic list --bootstrap-server x", "did you mean --broker?"},
		{"--bootstrap-server x topic list", "did you mean --broker?"},
		{"cluster status --bootstrap-server x", "did you mean --cluster?"},
		{"topic create a --partition 3", "did you mean --partitions?"},
		{"consume a --from-beginning", "did you mean --from?"},
		{"produce --topic a", "give the topic as an argument: weir produce TOPIC"},
		{"produce a -x", "see weir produce --help"},
		{"topic lst", "did you mean list?"},
		{"topic xyzzy", "see weir topic --help"},
	} {
		_, err := newCLI(t).Try("", strings.Fields(c.line)...)
		require.ErrorContains(t, err, c.want, c.line)
		require.NotContains(t, err.Error(), "hunter2")
	}
}
