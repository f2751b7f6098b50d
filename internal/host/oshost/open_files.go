package oshost

import (
	"math"

	"golang.org/x/sys/unix"
)

// OpenFilesMax returns how many files and sockets the process may have open, or 0 if that is unknown or unlimited. The
// Go runtime has raised the soft limit to the hard one.
func OpenFilesMax() int64 {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil || limit.Cur > math.MaxInt32 {
		return 0
	}
	return int64(limit.Cur)
}
