package server

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// volatileFS lists the file systems that accept fsync but do not keep data, by their number in linux/magic.h.
var volatileFS = map[uint32]struct{ name, lostWhen string }{
	0x01021994: {"tmpfs", "the machine restarts"},
	0x858458F6: {"ramfs", "the machine restarts"},
	0x794C7630: {"overlayfs", "the container is removed"},
}

// describeVolatile says why dir does not keep data, or would not once it is created. It returns "" if it does.
func describeVolatile(setting, dir string) string {
	var st unix.Statfs_t
	for at := dir; unix.Statfs(at, &st) != nil && at != filepath.Dir(at); {
		at = filepath.Dir(at)
	}
	fs, ok := volatileFS[uint32(st.Type)]
	if !ok {
		return ""
	}
	return setting + " is on " + fs.name + ": acknowledged records are lost when " + fs.lostWhen +
		"; use a persistent volume"
}

// warnVolatile logs a warning if dir is on such a file system, or will be once it is created.
func warnVolatile(log *slog.Logger, setting, dir string) {
	if problem := describeVolatile(setting, dir); problem != "" {
		log.Warn(problem, "directory", dir)
	}
}

// checkVolatile checks the directories that hold the metadata and the WAL. It refuses a new node that serves other
// machines from a durable store, because its operator takes the records for safe. Any other node is a throwaway, or has
// data that must stay accessible, and only gets a warning.
func (c *serverConfig) checkVolatile(log *slog.Logger) error {
	serves := offLoopback(c.Listen) || c.ClusterListen != "" && offLoopback(c.ClusterListen)
	refuses := serves && c.storeIsDurable && !exists(filepath.Join(c.Data, "node", "identity"))
	for _, d := range c.durableDirectories() {
		if problem := describeVolatile(d.setting, d.path); problem != "" && refuses {
			return fmt.Errorf("%s for %s. A standalone server with --diskless --wal object needs none, nor does a node "+
				"with --roles broker and the object WAL", problem, d.path)
		}
		warnVolatile(log, d.setting, d.path)
	}
	return nil
}

// directorySetting is a flag that names a directory.
type directorySetting struct{ setting, path string }

// durableDirectories lists the directories that hold the only copy of some metadata or records.
func (c *serverConfig) durableDirectories() (list []directorySetting) {
	clustered := c.ClusterListen != ""
	if !c.Diskless && slices.Contains(c.Roles, roleController) {
		list = append(list, directorySetting{"--data", c.Data})
	}
	if clustered && !c.controllerOnly() && c.WAL == WALOnVolume && c.VolumesExec == "" && !c.elastic.aws.useEBS {
		list = append(list, directorySetting{"--volumes", c.volumes()})
	}
	return list
}
