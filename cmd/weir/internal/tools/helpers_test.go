package tools

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/server"
)

func rootCommand() *cobra.Command { return clitest.Root(Commands(server.Clouds{})...) }

func newCLI(t *testing.T, flags ...string) clitest.CLI { return clitest.New(t, rootCommand, flags...) }

func runWeir(args ...string) (string, error) { return clitest.Execute(rootCommand(), "", args...) }

// startCLI starts a node. The first address in the CLI's --broker is down.
func startCLI(t *testing.T) (clitest.CLI, string) {
	n := clitest.StartNode(t, func(cfg *node.Config) { cfg.GroupInitialDelay = 0 })
	return newCLI(t, "-b", clitest.FreeAddr(t)+","+n.Advertised()), n.Advertised()
}

// startMeteredNode runs a small node in this process, and returns it with the address of its /usage route.
func startMeteredNode(t *testing.T, change func(*node.Config)) (*node.Node, string) {
	n := clitest.StartNode(t, change)
	mux := http.NewServeMux()
	mux.Handle("GET "+server.UsagePath, server.UsageHandler(func() *node.Node { return n }))
	side := httptest.NewServer(mux)
	t.Cleanup(side.Close)
	return n, side.Listener.Addr().String()
}
