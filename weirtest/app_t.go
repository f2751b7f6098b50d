package weirtest

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/weirmq/weir/weirtest/internal/trial"
)

// runT is the testing.TB of one run. Its log goes to the timeline, and its failures fail only the run, because the
// search for the fewest faults expects runs to fail. Unlike those of a real test, FailNow and Fatal work in any
// goroutine.
type runT struct {
	testing.TB // for Name, TempDir and the like
	run        *appRun
	ctx        context.Context
	cancel     context.CancelFunc

	mu       sync.Mutex
	helpers  map[string]bool // by function name
	cleanups []func()
}

func newRunT(t testing.TB, run *appRun) *runT {
	ctx, cancel := context.WithCancel(context.Background())
	return &runT{TB: t, run: run, ctx: ctx, cancel: cancel, helpers: map[string]bool{}}
}

// Context implements testing.TB. It ends before the cleanup functions are called.
func (t *runT) Context() context.Context { return t.ctx }

// Cleanup implements testing.TB. The cluster still runs when f is called.
func (t *runT) Cleanup(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cleanups = append(t.cleanups, f)
}

// cleanUp calls the cleanup functions, the last one first.
func (t *runT) cleanUp() {
	t.cancel()
	t.mu.Lock()
	if len(t.cleanups) == 0 {
		t.mu.Unlock()
		return
	}
	last := t.cleanups[len(t.cleanups)-1]
	t.cleanups = t.cleanups[:len(t.cleanups)-1]
	t.mu.Unlock()
	defer t.cleanUp() // also if last calls FailNow
	last()
}

// Helper implements testing.TB.
func (t *runT) Helper() {
	var caller [1]uintptr
	runtime.Callers(2, caller[:])
	frame, _ := runtime.CallersFrames(caller[:]).Next()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.helpers[frame.Function] = true
}

// place returns the file and line of the innermost caller that is neither a method of runT nor a helper.
func (t *runT) place() string {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers[:])])
	t.mu.Lock()
	defer t.mu.Unlock()
	for {
		frame, more := frames.Next()
		if !more || !t.helpers[frame.Function] && !strings.Contains(frame.Function, "weirtest.(*runT).") {
			return fmt.Sprintf("%s:%d", filepath.Base(frame.File), frame.Line)
		}
	}
}

func (t *runT) fail(text string) {
	place := t.place()
	switch killed, isItsFunction := t.run.seedsVictim(); {
	case isItsFunction: // a real process would have been gone before it met that error
		t.run.log(killed.name, "has been killed, so this failure is ignored: "+place+": "+text)
		return
	case killed != nil: // it may be a shared fake's, whose assertions must count
		text += fmt.Sprintf("\nThis goroutine was started by %s, which a seed has killed since. If it is part of that "+
			"instance, it must check Machine.IsKilled before it asserts anything", killed.name)
	}
	if strings.Contains(text, trial.LeakReport) {
		text = "goleak cannot be used within Setup or Run, where it finds the simulated brokers. Call VerifyTestMain " +
			"in TestMain, or defer VerifyNone before SimulateApp"
	}
	t.run.fail(place, place+": "+strings.TrimSuffix(text, "\n"))
}

// Log implements testing.TB.
func (t *runT) Log(args ...any) { t.Logf("%s", strings.TrimSuffix(fmt.Sprintln(args...), "\n")) }

// Logf implements testing.TB.
func (t *runT) Logf(format string, args ...any) { t.run.log(testSource, fmt.Sprintf(format, args...)) }

// Output implements testing.TB.
func (t *runT) Output() io.Writer { return lineWriter(func(line string) { t.Logf("%s", line) }) }

// Error implements testing.TB.
func (t *runT) Error(args ...any) { t.fail(fmt.Sprintln(args...)) }

// Errorf implements testing.TB.
func (t *runT) Errorf(format string, args ...any) { t.fail(fmt.Sprintf(format, args...)) }

// Fail implements testing.TB.
func (t *runT) Fail() {
	if !t.Failed() {
		t.fail("the test has failed")
	}
}

// Failed implements testing.TB.
func (t *runT) Failed() bool { return t.run.hasFailed.Load() }

// FailNow implements testing.TB.
func (t *runT) FailNow() {
	if _, isIgnored := t.run.seedsVictim(); !isIgnored {
		t.Fail()
		t.run.abort(abortGrace)
	}
	runtime.Goexit()
}

// Fatal implements testing.TB.
func (t *runT) Fatal(args ...any) {
	t.Error(args...)
	t.FailNow()
}

// Fatalf implements testing.TB.
func (t *runT) Fatalf(format string, args ...any) {
	t.Errorf(format, args...)
	t.FailNow()
}

// SkipNow implements testing.TB. A seed that was skipped would count as one that has passed.
func (t *runT) SkipNow() {
	t.Fatal("weirtest: a run cannot be skipped; skip the test before SimulateApp")
}

// Skip implements testing.TB.
func (t *runT) Skip(...any) { t.SkipNow() }

// Skipf implements testing.TB.
func (t *runT) Skipf(string, ...any) { t.SkipNow() }
