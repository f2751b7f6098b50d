package server

import "github.com/spf13/cobra"

// Commands returns weir server, and the commands that back up, check and repair its stored data. version is that of
// the build.
func Commands(version string, clouds Clouds) []*cobra.Command {
	return []*cobra.Command{
		serverCommand(version, clouds), fsckCommand(clouds), backupCommand(clouds), restoreCommand(clouds),
		recoverCommand(clouds),
	}
}
