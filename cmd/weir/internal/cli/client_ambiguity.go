package cli

import (
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
)

// harmlessCommands are the names of the commands that only read or add. Every other command may delete or overwrite
// something, so a new one is guarded until it is listed here.
var harmlessCommands = []string{
	"bench", "bill", "bindings", "consume", "cost", "create", "describe", "explain", "list", "plan", "produce", "status",
	"usage", "verify",
}

// harmfulFlags make a harmless command delete keys, or overwrite a group's offsets.
var harmfulFlags = map[string]string{"produce": "tombstones", "consume": "group"}

// localServers are the default directories of weir server and weir dev up, which listen on the default addresses.
var localServers = []string{"./weir-data", "./weir-dev"}

func mayDestroy(cmd *cobra.Command) bool {
	return !slices.Contains(harmlessCommands, cmd.Name()) || cmd.Flags().Changed(harmfulFlags[cmd.Name()])
}

// refuseGuess stops a command that may destroy something in the cluster of found, a profile that nobody has named,
// if the user may have meant another cluster.
func refuseGuess(cmd *cobra.Command, found *profile.Profile) error {
	if !mayDestroy(cmd) {
		return nil
	}
	other, choice := otherCluster(found)
	if other == "" {
		return nil
	}
	return fmt.Errorf("%s can delete or overwrite data, so it does not guess its cluster: there is both a profile, %s, "+
		"and %s; pass --profile %[2]s for the first, or %[4]s for the second", cmd.CommandPath(), found.Path, other, choice)
}

// otherCluster describes a sign of another cluster than that of found, and the flags that choose it. Both are empty if
// there is none.
func otherCluster(found *profile.Profile) (other, choice string) {
	for _, dir := range localServers {
		if _, err := os.Stat(dir); err == nil {
			return "a local server's " + dir, "--profile " + profile.None
		}
	}
	// The commands of the cluster port do not read this variable, which the user may believe to select their cluster.
	if brokers := os.Getenv("WEIR_BROKER"); brokers != "" && !found.Lists(profile.Kafka, brokers) {
		return "WEIR_BROKER=" + brokers, "that cluster's address with --cluster"
	}
	path := profile.UserPath()
	if path == "" || path == found.Path {
		return "", ""
	}
	if own, err := profile.Load(path); err == nil && own.SharesAddress(found) {
		return "", ""
	}
	return "your own profile, " + path, "--profile " + path
}
