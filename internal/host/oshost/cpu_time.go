package oshost

import (
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime returns the user and system time that the process has used, or 0 if that is unknown.
func CPUTime() time.Duration {
	var usage unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
