package admin

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func rootCommand() *cobra.Command { return clitest.Root(Commands()...) }

func newCLI(t *testing.T, flags ...string) clitest.CLI { return clitest.New(t, rootCommand, flags...) }

func runWeir(args ...string) (string, error) { return clitest.Execute(rootCommand(), "", args...) }

// startCLI starts a node. The first address in the CLI's --broker is down.
func startCLI(t *testing.T) (clitest.CLI, string) {
	n := clitest.StartNode(t, func(cfg *node.Config) { cfg.GroupInitialDelay = 0 })
	return newCLI(t, "-b", clitest.FreeAddr(t)+","+n.Advertised()), n.Advertised()
}
