package trial

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// timelineLimit bounds the memory of an application that logs without end.
	timelineLimit = 100_000
	// outputLimit has room for the stacks of some thousand goroutines.
	outputLimit = 8 << 20
	// stallChecks divides the stall timeout, so that a suspended machine uses up only one part of it.
	stallChecks = 10
	// exitGrace is the time that a process has to print its goroutines, and its children to close its output.
	exitGrace = 10 * time.Second
	// brokerLogVariable adds the brokers' log to the timeline.
	brokerLogVariable = "WEIRTEST_BROKER_LOG"
)

// StartDirectory and StartEnvironment are those in which this process began. The test may change both before it
// launches a run, and the run repeats that.
var (
	StartDirectory, _ = os.Getwd() // "" makes the process inherit the current one
	StartEnvironment  = os.Environ()
)

// Binary is a build of this test binary.
type Binary struct {
	Path    string
	IsExact bool // it has the runtime of exact mode
}

// Launch runs a Spec in a new process. The run fails if it reports nothing for stallTimeout of real time.
// An error means that the process could not be started.
func Launch(ctx context.Context, binary Binary, spec Spec, stallTimeout time.Duration) (*Outcome, error) {
	cmd, err := command(ctx, binary.Path, spec)
	if err != nil {
		return nil, err
	}
	inputs, err := newInputLog()
	if err != nil {
		return nil, err
	}
	if inputs != "" {
		cmd.Args = append(cmd.Args, "-"+inputLogFlag+"="+inputs)
		defer adoptInputs(inputs)
	}
	var output tailBuffer
	cmd.Stdout = &output
	cmd.Stderr = &output
	reports, pipe, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = reports.Close() }() // it was only read
	cmd.ExtraFiles = []*os.File{pipe}
	err = cmd.Start()
	_ = pipe.Close() // the process has its own copy, whose end is the end of its reports
	if err != nil {
		return nil, fmt.Errorf("start the test binary again: %w", err)
	}
	outcome := &Outcome{Spec: spec}
	state := follow(cmd.Process, decode(reports), outcome, stallTimeout)
	exit := cmd.Wait()
	outcome.Output = output.kept.String()
	outcome.Failure = cmp.Or(outcome.Failure, state.failure(outcome.Output, exit, stallTimeout, binary.IsExact))
	if outcome.Failure != nil && outcome.Failure.Signature == OuterSignature {
		outcome.Failure = explainOuter(*outcome.Failure, outcome.Output)
	}
	return outcome, ctx.Err()
}

func command(ctx context.Context, binary string, spec Spec) (*exec.Cmd, error) {
	encoded, err := json.Marshal(spec)
	if err != nil {
		return nil, err
	}
	args := append(GivenFlags("test.short", "test.timeout", "test.gocoverdir"), "-test.run="+RunPattern(spec.Test))
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir = StartDirectory
	cmd.WaitDelay = exitGrace
	cmd.Env = append(slices.Clone(StartEnvironment),
		specVariable+"="+string(encoded),
		// The collector preempts goroutines at moments that differ from run to run. The driver therefore calls it while
		// they are all blocked, and the limit is only a backstop.
		"GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=2GiB", "GOTRACEBACK=all",
		// The race detector would sleep for a second at the end of every seed.
		"GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"),
		// The runtime of exact mode reads this. That of stock Go ignores it.
		fmt.Sprint("WEIRTEST_RUNTIME_SEED=", spec.Seed))
	return cmd, nil
}

// GivenFlags returns the test's own flags that were set, and those of package testing that are named.
func GivenFlags(ofTesting ...string) (args []string) {
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || slices.Contains(ofTesting, f.Name) {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	return args
}

// RunPattern returns the value of -run that selects a test.
func RunPattern(test string) string {
	levels := strings.Split(test, "/")
	for i, name := range levels {
		levels[i] = "^" + regexp.QuoteMeta(name) + "$"
	}
	return strings.Join(levels, "/")
}

// decode returns the messages of a pipe, until that ends or a crash has torn one.
func decode(pipe io.Reader) <-chan message {
	messages := make(chan message)
	go func() {
		defer close(messages)
		decoder := json.NewDecoder(pipe)
		for {
			var m message
			if decoder.Decode(&m) != nil {
				return
			}
			messages <- m
		}
	}()
	return messages
}

// progress is how far a process has come.
type progress struct{ started, finished, stalled bool }

// follow collects messages until the process has exited, and ends one that stalls. Before the first message and
// after the last, the process runs TestMain and the test's own code, which only the timeout of go test limits.
func follow(process *os.Process, messages <-chan message, outcome *Outcome, stallTimeout time.Duration) (p progress) {
	checks := time.NewTicker(max(stallTimeout/stallChecks, 1))
	defer checks.Stop()
	for silentChecks := 0; ; {
		select {
		case m, open := <-messages:
			if !open {
				return p
			}
			outcome.add(m)
			p.started = true
			p.finished = p.finished || m.Summary != nil
			// A loop that logs without ever waiting is a stall too.
			if m.Entry == nil {
				silentChecks = 0
			}
		case <-checks.C:
			if !p.started || p.finished || p.stalled {
				continue
			}
			silentChecks++
			if silentChecks >= stallChecks {
				p.stalled = true
				_ = process.Signal(syscall.SIGQUIT) // it may have exited just now
				kill := time.AfterFunc(exitGrace, func() { _ = process.Kill() })
				defer kill.Stop()
			}
		}
	}
}

func (o *Outcome) add(m message) {
	o.Failure = cmp.Or(o.Failure, m.Failure)
	if m.Summary != nil {
		o.Summary = *m.Summary
	}
	if m.Entry == nil || m.Entry.IsBrokerLog && os.Getenv(brokerLogVariable) == "" {
		return
	}
	o.Timeline = append(o.Timeline, *m.Entry)
	if len(o.Timeline)%timelineLimit == 0 {
		o.KeepLastLogLines(timelineLimit / 2)
	}
}

// KeepLastLogLines drops earlier log lines from the timeline. Faults and failures stay.
func (o *Outcome) KeepLastLogLines(n int) {
	excess := -n
	for _, e := range o.Timeline {
		if e.IsLog {
			excess++
		}
	}
	o.Timeline = slices.DeleteFunc(o.Timeline, func(e Entry) bool {
		if !e.IsLog || excess <= 0 {
			return false
		}
		excess--
		o.Omitted++
		return true
	})
}

// tailBuffer keeps the last outputLimit bytes that one goroutine writes.
type tailBuffer struct{ kept bytes.Buffer }

// Write implements io.Writer.
func (b *tailBuffer) Write(p []byte) (int, error) {
	b.kept.Next(max(0, b.kept.Len()+len(p)-outputLimit))
	return b.kept.Write(p)
}
