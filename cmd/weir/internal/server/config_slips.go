package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/internal/store/storefile"
)

// This file refuses the slips in a configuration that would start a server without its bucket or its logins.

// errEmptySetting follows the name of the setting. A script or a template whose variable is unset leaves it empty.
var errEmptySetting = errors.New("the value is empty; give it one, or remove the setting to use its default")

// offWhenEmpty are the settings whose empty value closes a port.
var offWhenEmpty = map[string]bool{"http": true, "gossip-listen": true}

func isEmptySetting(flag *pflag.Flag, value string) bool {
	return strings.TrimSpace(value) == "" && !offWhenEmpty[flag.Name]
}

// refuseEmptyFlags checks the command line. It leaves out the switches, which may print "" while they are off.
func refuseEmptyFlags(f *pflag.FlagSet) (err error) {
	f.Visit(func(flag *pflag.Flag) {
		value := flag.Value.String()
		if list, isList := flag.Value.(pflag.SliceValue); isList {
			value = strings.Join(list.GetSlice(), "")
		}
		if flag.NoOptDefVal == "" && isEmptySetting(flag, value) {
			err = fmt.Errorf("--%s: %w", flag.Name, errEmptySetting)
		}
	})
	return err
}

// refuseURLsAsDirectories keeps a server from creating a local directory such as s3:/bucket, whose owner would take the
// records for safe in that bucket. A directory that a server has already used stays usable.
func (c *serverConfig) refuseURLsAsDirectories() error {
	for _, d := range []directorySetting{{"--data", c.Data}, {"--volumes", c.Volumes}} {
		if !storefile.LooksLikeURL(d.path) {
			continue
		}
		if exists(d.path) && exists(filepath.Join(c.Data, "node", "identity")) {
			continue
		}
		return fmt.Errorf("%s takes the path of a local directory, not a URL; to keep the records in a bucket, give "+
			"its URL as --objstore-config", d.setting)
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// asksForLogin reports whether any listener identifies its clients.
func (c *serverConfig) asksForLogin() bool {
	return slices.ContainsFunc(c.listeners.specs, func(spec listenerSpec) bool { return spec.identifiesClients() })
}
