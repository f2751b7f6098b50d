package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestManagementCommands(t *testing.T) {
	weir := newCLI(t, "-b", clitest.StartNode(t, func(*node.Config) {}).Advertised())
	require.Contains(t, weir.Run("connection list --protocol kafka"), "weir-cli")
	for _, listing := range []string{"session list", "queue list", "exchange list", "exchange bindings"} {
		require.JSONEq(t, "[]", weir.Run(listing+" --json"))
	}
	weir.Fails("connection list --protocol smtp", "expected one of kafka")
	weir.Fails("connection close lamp", "no open connection")
	weir.Fails("session delete lamp", "no session is stored")
	weir.Fails("tenant usage", "belongs to no tenant")

	weir.Run("topic create parked -p 3")
	weir.Run("topic create jobs")
	weir.Write(strings.Repeat("job\n", 1200), "produce", "parked")
	weir.Fails("queue redrive parked", "it is no dead letter")
	weir.Fails("queue redrive parked --to parked", "its own destination")
	require.Equal(t, "moved 700  remaining 500\n", weir.Run("queue redrive parked --to jobs --limit 700"))
	weir.Run("queue purge parked")
	require.Equal(t, "moved 0  remaining 0\n", weir.Run("queue redrive parked --to jobs"))
	require.Equal(t, 700, strings.Count(weir.Run("consume jobs -e"), "job\n"))

	weir.Run("group reset billing --topic jobs --to end --create")
	weir.Fails("group delete billing --rocketmq-topic jobs", "has that RocketMQ group")
	require.Contains(t, weir.Run("group describe billing"), "700", "the Kafka group of that name keeps its offsets")
}
