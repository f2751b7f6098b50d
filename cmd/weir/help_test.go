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
		{"serv", "did you mean server?"},
		{"xyzzy", "see weir --help"},

		// Kafka's scripts
		{"kafka-topics.sh --bootstrap-server x --list", "use weir topic"},
		{"topic --create --topic a", "use weir topic create"},
		{"topic create a --replication-factor 3", "leave it out, because the object store keeps the copies"},
		{"topic alter a --add-config x=y", "did you mean --config?"},
		{"produce a --property parse.key=true", "use --key-separator"},
		{"consume a --consumer.config f", "weir takes no client properties"},
		{"group --reset-offsets --group g", "use weir group reset GROUP --to POSITION"},
		{"group reset g --to-earliest", "use --to start; weir commits the offsets at once, unless you add --dry-run"},
		{"acl create --deny-host h", "use --host with --deny"},
		{"group describe --group g", "give the group as an argument"},
		{"acl --add", "use weir acl create"},

		// kcat
		{"-C -t a", "use weir consume TOPIC"},
		{"consume -t a", "give the topic as an argument: weir consume TOPIC"},
		{"consume a -o beginning", "choose where to start with --from"},
		{"consume a -o -10", "use --from -N"},
		{"-b x -C -t a", "name a command first"},
		{"consume a -G g", "did you mean --group?"},

		// rpk
		{"topic produce a -k key", "use weir produce"},
		{"topic add-partitions a --num 3", "use weir topic alter --partitions"},
		{"consume a -n 5", "did you mean --count?"},
		{"group seek g --to start", "use weir group reset"},
		{"cluster health", "use weir cluster status"},

		{"topic create", "usage: weir topic create TOPIC"},
		{"produce a hello", "give the records on standard input"},
	} {
		_, err := newCLI(t).Try("", strings.Fields(c.line)...)
		require.ErrorContains(t, err, c.want, c.line)
		require.NotContains(t, err.Error(), "hunter2")
	}
}
