package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestAMistypedTopicOrSettingGetsASuggestion(t *testing.T) {
	weir, _ := startCLI(t)
	weir.Run("topic create orders")
	weir.Run("config alter -c auto.create.topics.enable=false")
	const orders = "UNKNOWN_TOPIC_OR_PARTITION: no such topic; did you mean orders?"
	for _, c := range []struct{ line, want string }{
		{"topic describe order", orders},
		{"topic describe ORDERS", orders},
		{"topic describe xyzzy", "no such topic; see weir topic list"},
		{"topic alter ordres -p 2", orders},
		{"topic alter ordres -c retention.ms=1d", "did you mean orders?"},
		{"topic move order 0 1", orders},
		{"topic delete order", orders},
		{"consume order -e", orders},
		{"group reset billing --topic orders,order --to end", orders},
		{"topic create jobs -c retension.ms=1d", "did you mean retention.ms?"},
		{"topic alter orders -c retention=1d", "did you mean retention.ms?"},
		{"config alter -c log.retention.m=5", "did you mean log.retention.ms?"},
		{"config alter -c default-partitions=5", "did you mean num.partitions?"},
	} {
		weir.Fails(c.line, c.want)
	}
	require.NotContains(t, weir.Run("topic list"), "jobs", "the search for a suggestion created the topic")
	for _, line := range []string{"topic move orders 7 1", "topic alter orders -c retention.ms=soon"} {
		_, err := weir.Try("", strings.Fields(line)...)
		require.Error(t, err, line)
		require.NotRegexp(t, "did you mean|no such topic", err.Error(), "the names are right")
	}

	weir.Run("group reset shipping --topic orders --to end --create")
	for _, c := range []struct{ line, want string }{
		{"topic alter orders --reset retention.m -c retention.bytes=7", "did you mean retention.ms?"},
		{"topic alter orders --reset zzz", "see weir topic describe --all"},
		{"config alter --reset log.retention.m", "did you mean log.retention.ms?"},
		{"group reset shiping --topic orders --to end", "did you mean shipping?"},
		{"group reset other --topic orders --to end --dry-run", "only --create makes one"},
	} {
		weir.Fails(c.line, c.want)
	}
	require.Contains(t, weir.Run("topic describe orders"), "retention.bytes=-1", "a refused command changes nothing")
	require.NotContains(t, weir.Run("group list"), "shiping")
	weir.Run("topic alter orders --reset retention.ms")
	weir.Run("config alter --reset log.retention.hours")
}

func TestEveryClusterCommandHasAStandaloneAction(t *testing.T) {
	for group, actions := range map[string]map[string]standaloneAction{
		"cluster": standaloneCluster, "broker": standaloneBroker,
	} {
		cmd, _, err := rootCommand().Find([]string{group})
		require.NoError(t, err)
		for _, sub := range cmd.Commands() {
			require.Contains(t, actions, sub.Name(), group)
		}
	}
}

func TestProduceSaysThatItCreatesATopic(t *testing.T) {
	weir, addr := startCLI(t)
	weir.Run("topic create orders")
	for _, c := range []struct{ topic, want string }{
		{"orders", ""},
		{"ordres", "note: topic ordres does not exist, so the broker creates it if that is allowed; did you mean orders?\n"},
		{"ordres", ""},
		{"xyzzy", "note: topic xyzzy does not exist, so the broker creates it if that is allowed\n"},
	} {
		var notes strings.Builder
		root := rootCommand()
		root.SetErr(&notes)
		_, err := clitest.Execute(root, "x\n", "produce", c.topic, "-b", addr)
		require.NoError(t, err)
		require.Equal(t, c.want, notes.String())
	}
}

func TestDescribeLeavesOutMostDefaults(t *testing.T) {
	weir, _ := startCLI(t)
	weir.Run("topic create orders -c segment.ms=1d")
	short := weir.Run("topic describe orders")
	require.Contains(t, short, "segment.ms=86400000 (dynamic_topic_config)")
	require.Contains(t, short, "cleanup.policy=delete (default_config)")
	require.NotContains(t, short, "compression.type")
	require.Contains(t, weir.Run("topic describe orders --all"), "compression.type")
	require.Contains(t, weir.Run("topic describe orders --json"), "compression.type")
}
