package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirmq/weir/fault/mutant/guard/switches"
)

const memoryLimitKiB = 4 << 20

// execution is the result of one process.
type execution struct {
	Failed bool          `json:",omitempty"`
	Killed bool          `json:",omitempty"` // by a limit
	CPU    time.Duration `json:",omitempty"`
	Acted  []string      `json:",omitempty"` // the guards; traced only if none is removed
}

// runProcess runs a check without the guard removed, or with all guards if that is empty. A limit on the CPU time ends
// a loop. Unlike a limit on the wall-clock time, it does not depend on the machine's load. The output of a failure goes
// to a file in logs.
func runProcess(c *check, removed string, cpuLimit time.Duration, logs string) (execution, error) {
	scratch, err := os.MkdirTemp("", "guards")
	if err != nil {
		return execution{}, err
	}
	defer func() { _ = os.RemoveAll(scratch) }() // what stays is in the directory for temporary files

	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second+2*cpuLimit) // ends a deadlock
	defer cancel()
	limits := fmt.Sprintf(`ulimit -t %d; ulimit -d %d; exec "$@"`, cpuLimit/time.Second, memoryLimitKiB)
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", limits, "sh"}, c.command...)...)
	cmd.Dir = c.dir
	cmd.WaitDelay = time.Second
	trace := filepath.Join(scratch, "trace")
	cmd.Env = append(os.Environ(), "TMPDIR="+scratch, "GOGC=300", "RAPID_SEED=1", "RAPID_NOFAILFILE=true",
		"RAPID_SHRINKTIME=0s", switches.RemovedVariable+"="+removed)
	if removed == "" {
		cmd.Env = append(cmd.Env, switches.TraceVariable+"="+trace)
	}
	log, err := cmd.CombinedOutput()
	state := cmd.ProcessState
	if state == nil {
		return execution{}, fmt.Errorf("starting %s: %w", c.name, err)
	}
	result := execution{Failed: !state.Success(), Killed: !state.Exited(), CPU: state.UserTime() + state.SystemTime()}
	if result.Failed {
		return result, writeLog(logs, strings.TrimSpace(removed+" "+c.name), log)
	}
	acted, err := os.ReadFile(trace)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a binary without guards writes no trace
		return result, err
	}
	result.Acted = strings.Fields(string(acted))
	return result, nil
}

func writeLog(dir, name string, log []byte) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	name = strings.NewReplacer("/", "-", " ", "_").Replace(name)
	return os.WriteFile(filepath.Join(dir, name+".txt"), log, 0o644)
}
