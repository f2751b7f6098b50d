package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirmq/weir/objectstore/storefile"
)

// This file refuses the slips in a configuration that would start a server without its bucket or its logins.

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
