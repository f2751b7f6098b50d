package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/admin"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/cmd/weir/internal/tools"
)

func main() {
	if err := rootCommand().Execute(); err != nil {
		if !errors.Is(err, cli.ErrSaid) {
			fmt.Fprintln(cli.EscapingWriter{Writer: os.Stderr}, "weir: "+err.Error())
		}
		os.Exit(1)
	}
}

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
	}
	clouds := linkedClouds()
	root.AddCommand(versionCommand())
	root.AddCommand(server.Commands(version, clouds)...)
	root.AddCommand(admin.Commands()...)
	root.AddCommand(tools.Commands(clouds)...)
	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")
	cli.PrepareRoot(root)
	return root
}
