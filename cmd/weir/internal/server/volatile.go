package server

import (
	"log/slog"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// volatileFS lists the file systems that accept fsync but do not keep data, by their number in linux/magic.h.
var volatileFS = map[uint32]struct{ name, lostWhen string }{
	0x01021994: {"tmpfs", "the machine restarts"},
	0x858458F6: {"ramfs", "the machine restarts"},
	0x794C7630: {"overlayfs", "the container is removed"},
}

// warnVolatile logs a warning if dir is on such a file system, or will be once it is created.
func warnVolatile(log *slog.Logger, setting, dir string) {
	var st unix.Statfs_t
	for at := dir; unix.Statfs(at, &st) != nil && at != filepath.Dir(at); {
		at = filepath.Dir(at)
	}
	if fs, ok := volatileFS[uint32(st.Type)]; ok {
		log.Warn(setting+" is on "+fs.name+": acknowledged records are lost when "+fs.lostWhen+
			"; use a persistent volume", "directory", dir)
	}
}

// warnVolatile checks the directories that hold the metadata and the WAL.
func (c *serverConfig) warnVolatile(log *slog.Logger) {
	if !c.Diskless {
		warnVolatile(log, "--data", c.Data)
	}
	if c.ClusterListen != "" && c.VolumesExec == "" && c.WAL == WALOnVolume {
		warnVolatile(log, "--volumes", c.volumes())
	}
}
