package oshost

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"time"
)

// Stop has the kernel stop this whole process for d, as a machine stands still that gets no processor: every file, lock
// and connection stays, and nothing is done. It returns when the process goes on. For faults that are meant.
func (h *Host) Stop(d time.Duration) error {
	seconds, pid := strconv.FormatFloat(d.Seconds(), 'f', 3, 64), os.Getpid()
	// One program does both, in this order: a process that stopped itself could miss who is to wake it.
	const script = `kill -STOP "$2"; sleep "$1"; kill -CONT "$2"`
	if err := exec.Command("/bin/sh", "-c", script, "sh", seconds, strconv.Itoa(pid)).Run(); err != nil {
		return fmt.Errorf("oshost: pause and resume this process: %w", err)
	}
	return nil
}
