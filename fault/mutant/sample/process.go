package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/fault/mutant/schema"
)

const (
	memoryLimitKiB   = 4 << 20
	baselineCPULimit = 5 * time.Minute
)

// execution is the result of one process.
type execution struct {
	baseline
	timedOut bool
}

// cpuLimit ends a mutant that loops. Unlike a wall-clock limit, it does not depend on the machine's load.
func (c *check) cpuLimit() time.Duration {
	if c.Baseline == nil {
		return baselineCPULimit
	}
	return 3*c.Baseline.CPU + 3*time.Second
}

// runProcess runs a check with one mutant enabled, or none for number 0. The output goes to logs/NUMBER.txt.
func (e *experiment) runProcess(c *check, number int) (execution, error) {
	scratch := e.path("scratch")
	if err := errors.Join(os.RemoveAll(scratch), os.Mkdir(scratch, 0o755)); err != nil {
		return execution{}, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second+2*c.cpuLimit()) // ends a deadlock
	defer cancel()
	limits := fmt.Sprintf(`ulimit -t %d; ulimit -d %d; exec "$@"`, c.cpuLimit()/time.Second, memoryLimitKiB)
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", limits, "sh"}, c.Command...)...)
	cmd.Dir, cmd.WaitDelay = c.Package, time.Second
	cmd.Env = append(os.Environ(), "TMPDIR="+scratch, "RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s",
		schema.EnabledVariable+"="+strconv.Itoa(number), schema.TraceVariable+"="+scratch+"/trace")
	log, err := cmd.CombinedOutput()
	state := cmd.ProcessState
	if state == nil {
		return execution{}, fmt.Errorf("starting %s: %w", c.Name, err)
	}
	result := execution{timedOut: !state.Exited()}
	result.Failed, result.CPU = !state.Success(), state.UserTime()+state.SystemTime()
	if result.Failed {
		return result, writeFile(e.path(fmt.Sprintf("logs/%d.txt", number)), log)
	}
	result.Reached, err = readTrace(scratch + "/trace")
	return result, err
}

func readTrace(path string) ([]int, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a package without mutants writes no trace
		return nil, err
	}
	var numbers []int
	for _, field := range strings.Fields(string(text)) {
		n, err := strconv.Atoi(field)
		if err != nil {
			return nil, err
		}
		numbers = append(numbers, n)
	}
	return numbers, nil
}
