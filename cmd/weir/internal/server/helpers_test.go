package server

import (
	"log/slog"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/admin"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

// rootCommand includes the admin commands, with which the tests look at a server.
func rootCommand() *cobra.Command {
	return clitest.Root(append(Commands("", Clouds{}), admin.Commands()...)...)
}

func newCLI(t *testing.T, flags ...string) clitest.CLI { return clitest.New(t, rootCommand, flags...) }

func runWeir(args ...string) (string, error) { return clitest.Execute(rootCommand(), "", args...) }

// startMeteredNode runs a small node in this process, and returns it with the address of its HTTP port.
func startMeteredNode(t *testing.T, change func(*node.Config)) (*node.Node, string) {
	n := clitest.StartNode(t, change)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	side, err := startHTTP("127.0.0.1:0", httpSecuritySettings{}, costfile.USDPrices(), log,
		func() *node.Node { return n })
	require.NoError(t, err)
	t.Cleanup(side.stop)
	return n, side.listener.Addr().String()
}
