package server

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestEveryServerFlagHasAGroup(t *testing.T) {
	help := newCLI(t).Run("server --help-all")
	_, ungrouped, _ := strings.Cut(help, "\n"+ungroupedFlags+":\n")
	require.Empty(t, ungrouped, "add these flags to serverFlagGroups")
	listed := clitest.Submatches(`(?m)^ {6}--([\w-]+)`, help)
	require.Equal(t, "config", listed[0])
	var defined []string
	serverCommand("", Clouds{}).Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			defined = append(defined, f.Name)
		}
	})
	require.ElementsMatch(t, defined, listed)
}

func TestServerHelpShowsOnlyTheCommonFlags(t *testing.T) {
	for _, line := range []string{"server --help", "server -h", "help server"} {
		help := newCLI(t).Run(line)
		require.Equal(t, strings.Fields("config data listen advertise http allow-anonymous objstore-config wal memory "+
			"retention retention-bytes help-all"), clitest.Submatches(`(?m)^ {6}--([\w-]+)`, help), line)
		require.Contains(t, help, "weir server --help-all also lists", line)
	}
}
