package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/admin"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/migrate"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/cmd/weir/internal/tools"
)

func main() {
	if err := rootCommand().Execute(); err != nil {
		if !errors.Is(err, cli.ErrSaid) {
			fmt.Fprintln(cli.EscapingWriter{Writer: os.Stderr}, "weir: "+err.Error())
		}
		if exit, hasStatus := errors.AsType[*cli.ExitError](err); hasStatus {
			os.Exit(exit.Status)
		}
		os.Exit(1)
	}
}

func rootCommand() *cobra.Command {
	root := &cobra.Command{Use: "weir", Short: rootShort, Long: rootLong}
	clouds := linkedClouds()
	root.AddCommand(versionCommand())
	root.AddCommand(server.Commands(version, clouds)...)
	root.AddCommand(admin.Commands()...)
	root.AddCommand(migrate.Command())
	root.AddCommand(tools.Commands(clouds)...)
	groupCommands(root)
	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")
	cli.PrepareRoot(root)
	return root
}
