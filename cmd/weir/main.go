package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"
)

func main() {
	if err := rootCommand().Execute(); err != nil {
		if !errors.Is(err, errSaid) {
			fmt.Fprintln(escapingWriter{os.Stderr}, "weir: "+err.Error())
		}
		os.Exit(1)
	}
}

// errSaid ends a command that has already told the user why.
var errSaid = errors.New("already reported")

// stderrLog is the log of a command that has no host yet.
func stderrLog() *slog.Logger { return slog.New(slog.NewTextHandler(os.Stderr, nil)) }

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "weir",
		Short: "A Kafka-compatible log broker on object storage",
		Long: `weir is a Kafka-compatible log broker for the cloud: all records are stored in object storage,
and a small write-ahead log (WAL) on one volume keeps produce latency low.

Start with:
  weir server                          # Kafka on 127.0.0.1:9092, data in ./weir-data
  echo hello | weir produce greetings  # in another terminal
  weir consume greetings

For a cluster with TLS and logins, see weir init --help.`,
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRun: func(cmd *cobra.Command, _ []string) {
			surviveHangup()
			escapeOutput(cmd)
			warnUnknownVariables(stderrLog(), cmd, os.Environ())
		},
	}
	clouds := linkedClouds()
	server := serverCommand(version, clouds)
	server.SetUsageFunc(serverUsage)
	server.PreRun = func(*cobra.Command, []string) { reloadOnHangup() }
	root.AddCommand(server, topicCommand(), groupCommand(), produceCommand(), consumeCommand(),
		restoreCommand(clouds), recoverCommand(clouds), fsckCommand(clouds),
		simCommand(), devCommand(), clusterCommand(), brokerCommand(), versionCommand(),
		costCommand(), userCommand(), aclCommand(), tenantCommand(), benchCommand(), configCommand())
	root.AddCommand(billCommand(), initCommand(clouds), quotaCommand())
	useProfilesBelow(root)
	acceptUnitsBelow(root)
	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")
	for _, c := range root.Commands() {
		if !c.Runnable() { // cobra would answer a subcommand that is not there with help and status 0
			c.Args, c.RunE = cobra.NoArgs, func(c *cobra.Command, _ []string) error { return c.Help() }
		}
	}
	return root
}
