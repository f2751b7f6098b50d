package tools

import (
	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/server"
)

// Commands returns the commands that set up, simulate, measure and price a cluster.
func Commands(clouds server.Clouds) []*cobra.Command {
	return []*cobra.Command{
		checkCommand(clouds), initCommand(clouds), devCommand(), simCommand(), benchCommand(), costCommand(),
	}
}
