package server

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// nextCommand returns the command line that starts a server after a restore whose flags are f. It names the
// configuration file, the data directory and the stores, however they were set. It also repeats the other flags of the
// command line, because they may turn security on.
func nextCommand(c *serverConfig, f *pflag.FlagSet) string {
	locations := []string{"config", "data", "objstore-config", walStoreFlag, previousWALStoreFlag, zonalFlag}
	restoreOnly := []string{
		"cluster-id", "adopt-store", "adopt-empty-store", "adopt-copy", abandonWALStoreFlag, abandonZonalFlag,
		confirmStoppedFlag, fromFlag,
	}
	words := []string{"weir server"}
	for _, name := range locations {
		if flag := f.Lookup(name); flag.Changed || flag.Value.String() != "" {
			words = append(words, flagWords(flag)...)
		}
	}
	f.Visit(func(flag *pflag.Flag) {
		if !slices.Contains(locations, flag.Name) && !slices.Contains(restoreOnly, flag.Name) {
			words = append(words, flagWords(flag)...)
		}
	})
	if c.walStore.refuseUnused(c) != nil || c.zonal.refuseUnused(c) != nil {
		words = append(words, "--wal object")
	}
	return strings.Join(words, " ")
}

// flagWords returns a flag with its current value, as a shell takes it.
func flagWords(flag *pflag.Flag) (words []string) {
	values := []string{flag.Value.String()}
	switch value := flag.Value.(type) {
	case pflag.SliceValue:
		values = value.GetSlice()
		if len(values) == 0 {
			values = []string{""} // overrides the list of a file
		}
	case cli.PathFlag:
		if _, err := os.Stat(values[0]); err != nil && value.Secret && values[0] != "" {
			values[0] = "FILE" // it may be the secret itself
		}
	}
	separator := " "
	if flag.NoOptDefVal != "" { // a switch takes no separate argument
		separator = "="
	}
	for _, value := range values {
		words = append(words, "--"+flag.Name+separator+cli.ShellQuote(value))
	}
	return words
}
